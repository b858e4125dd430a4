/* Clients that use ZooKeeper sessions as the front end does, and sometimes act as operators. */
#ifndef COORDD_TESTS_SIM_CLIENTS_ZNODE_USERS_H
#define COORDD_TESTS_SIM_CLIENTS_ZNODE_USERS_H

void znode_users_open(void);
void znode_users_step(void);

#endif
