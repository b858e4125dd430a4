#include "coordd/credentials/jwt_signature.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

enum { ECDSA_DER_MAX = 141 }; /* two integers of up to 67 bytes, with their headers */

static const struct scheme {
    const char *digest;
    const char *curve; /* ECDSA only */
    bool pss;
} schemes[] = {
    [JWT_RS256] = {.digest = "SHA256"},
    [JWT_RS384] = {.digest = "SHA384"},
    [JWT_RS512] = {.digest = "SHA512"},
    [JWT_PS256] = {.digest = "SHA256", .pss = true},
    [JWT_PS384] = {.digest = "SHA384", .pss = true},
    [JWT_PS512] = {.digest = "SHA512", .pss = true},
    [JWT_ES256] = {.digest = "SHA256", .curve = "P-256"},
    [JWT_ES384] = {.digest = "SHA384", .curve = "P-384"},
    [JWT_ES512] = {.digest = "SHA512", .curve = "P-521"},
    [JWT_EDDSA] = {.digest = NULL},
};

static EVP_PKEY *key_from(const char *type, OSSL_PARAM_BLD *builder)
{
    OSSL_PARAM *parameters = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY *key = NULL;
    if (parameters && context && EVP_PKEY_fromdata_init(context) == 1)
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters);
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    return key;
}

static EVP_PKEY *rsa_key(const struct jwk *jwk)
{
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    BIGNUM *modulus = BN_bin2bn(jwk->material.data, (int)jwk->material.size, NULL);
    bool built = builder && modulus && OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus) &&
                 OSSL_PARAM_BLD_push_uint64(builder, OSSL_PKEY_PARAM_RSA_E, jwk->exponent);
    EVP_PKEY *key = built ? key_from("RSA", builder) : NULL;
    BN_free(modulus);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

/* OpenSSL rejects a point that is not on the curve. */
static EVP_PKEY *ec_key(const struct jwk *jwk, const char *curve)
{
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    bool built = builder && OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve, 0) &&
                 OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, jwk->material.data,
                                                  jwk->material.size);
    EVP_PKEY *key = built ? key_from("EC", builder) : NULL;
    OSSL_PARAM_BLD_free(builder);
    return key;
}

/* A JWT signature is r followed by s, but OpenSSL expects DER. Returns an empty slice if the signature is
 * malformed. */
static struct slice ecdsa_to_der(struct slice signature, size_t half, uint8_t der[ECDSA_DER_MAX])
{
    if (signature.size != 2 * half) return (struct slice){0};
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(signature.data, (int)half, NULL);
    BIGNUM *s = BN_bin2bn(signature.data + half, (int)half, NULL);
    uint8_t *end = der;
    if (pair && r && s && ECDSA_SIG_set0(pair, r, s)) {
        i2d_ECDSA_SIG(pair, &end);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(pair);
    return slice_of(der, (size_t)(end - der));
}

/* The salt is as long as the digest (RFC 7518, 3.5). */
static bool use_pss(EVP_PKEY_CTX *context)
{
    return EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) == 1 &&
           EVP_PKEY_CTX_set_rsa_pss_saltlen(context, RSA_PSS_SALTLEN_DIGEST) == 1;
}

bool jwt_signature_is_valid(const struct jwk *jwk, struct slice signed_part, struct slice signature)
{
    const struct scheme *scheme = &schemes[jwk->algorithm];
    uint8_t der[ECDSA_DER_MAX];
    EVP_PKEY *key = NULL;
    if (jwt_is_rsa(jwk->algorithm)) {
        if (signature.size == jwk->material.size) key = rsa_key(jwk);
    } else if (scheme->curve) {
        key = ec_key(jwk, scheme->curve);
        signature = ecdsa_to_der(signature, jwk->material.size / 2, der);
    } else {
        key = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, jwk->material.data, jwk->material.size);
    }
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options = NULL;
    bool valid =
        key && context && signature.size &&
        EVP_DigestVerifyInit_ex(context, &options, scheme->digest, NULL, NULL, key, NULL) == 1 &&
        (!scheme->pss || use_pss(options)) &&
        EVP_DigestVerify(context, signature.data, signature.size, signed_part.data, signed_part.size) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    ERR_clear_error(); /* TLS on this thread would mistake leftover errors for its own. */
    return valid;
}
