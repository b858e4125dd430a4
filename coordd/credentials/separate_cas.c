#include "coordd/credentials/separate_cas.h"

#include "base/failure.h"
#include "coordd/credentials/certificates.h"

static SSL_CTX *contexts[2];

bool separate_cas_admit(enum ca_side side, SSL_CTX *context, char *error, size_t error_size)
{
    SSL_CTX *other = contexts[side == CA_OF_CLIENTS ? CA_OF_NODES : CA_OF_CLIENTS];
    if (context && other &&
        (certificates_trust_ca_of(context, other) || certificates_trust_ca_of(other, context)))
        return FAILURE(error, error_size,
                       "--peer-ca and --tls-client-ca share a CA, so a client's certificate could join the "
                       "cluster; issue the nodes' certificates from a separate CA, or give all nodes a "
                       "--cluster-secret-file");
    if (context) SSL_CTX_up_ref(context);
    SSL_CTX_free(contexts[side]);
    contexts[side] = context;
    return true;
}
