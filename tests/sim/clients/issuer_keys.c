/* Random JSON is never a valid JWKS. Issuers get a usable key in every second block of 256 seeds, and the
 * other seeds test their rejection. */
#include "tests/sim/clients/clients.h"

#include "coord/issuer/issuer.h"

void give_issuer_keys(struct call *call)
{
    if (strcmp(call->request.operation->name, "issuer.put") != 0 || world.seed / 256 % 2 == 0) return;
    struct issuer *issuer = call->request.args;
    issuer->keys = SLICE("{\"keys\":[{\"kty\":\"OKP\",\"crv\":\"Ed25519\","
                         "\"x\":\"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo\"}]}");
}
