/* The identity of a client certificate in ACLs of the scheme x509. */
#ifndef COORDD_API_ZOOKEEPER_SUBJECT_H
#define COORDD_API_ZOOKEEPER_SUBJECT_H

#include "base/buffer.h"

#include <openssl/x509.h>

/* Appends the name as Java's X500Principal writes it, so that the ACLs from a real ZooKeeper still match. */
void zk_subject_text(const X509_NAME *name, struct buffer *out);

#endif
