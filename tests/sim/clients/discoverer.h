/* A client that keeps the serving members of some groups through group.discover, and resumes at any node. */
#ifndef COORDD_TESTS_SIM_CLIENTS_DISCOVERER_H
#define COORDD_TESTS_SIM_CLIENTS_DISCOVERER_H

void discoverer_open(void);
void discoverer_step(void);

#endif
