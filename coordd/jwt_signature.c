#include "coordd/jwt_signature.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>

enum { ES256_HALF = 32, ES256_SIZE = 64, ES256_DER_MAX = 72 };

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
static EVP_PKEY *p256_key(const struct jwk *jwk)
{
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    bool built = builder &&
                 OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0) &&
                 OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, jwk->material.data,
                                                  jwk->material.size);
    EVP_PKEY *key = built ? key_from("EC", builder) : NULL;
    OSSL_PARAM_BLD_free(builder);
    return key;
}

/* A JWT signature is r followed by s, but OpenSSL expects DER. Returns an empty slice if the signature is
 * malformed. */
static struct slice es256_to_der(struct slice signature, uint8_t der[ES256_DER_MAX])
{
    if (signature.size != ES256_SIZE) return (struct slice){0};
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(signature.data, ES256_HALF, NULL);
    BIGNUM *s = BN_bin2bn(signature.data + ES256_HALF, ES256_HALF, NULL);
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

bool jwt_signature_is_valid(const struct jwk *jwk, struct slice signed_part, struct slice signature)
{
    uint8_t der[ES256_DER_MAX];
    const char *digest = "SHA256";
    EVP_PKEY *key = NULL;
    if (jwk->algorithm == JWT_RS256) {
        key = rsa_key(jwk);
    } else if (jwk->algorithm == JWT_ES256) {
        key = p256_key(jwk);
        signature = es256_to_der(signature, der);
    } else if (jwk->algorithm == JWT_EDDSA) {
        key = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, jwk->material.data, jwk->material.size);
        digest = NULL;
    }
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool valid =
        key && context && signature.size &&
        EVP_DigestVerifyInit_ex(context, NULL, digest, NULL, NULL, key, NULL) == 1 &&
        EVP_DigestVerify(context, signature.data, signature.size, signed_part.data, signed_part.size) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    ERR_clear_error(); /* TLS on this thread would mistake leftover errors for its own. */
    return valid;
}
