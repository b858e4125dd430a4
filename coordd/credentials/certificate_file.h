/* Reads certificates and private keys from files in PEM or DER. Every error names the option, the file and
 * the cause. */
#ifndef COORDD_CERTIFICATE_FILE_H
#define COORDD_CERTIFICATE_FILE_H

#include <openssl/x509.h>
#include <stddef.h>

struct certificate_file {
    const char *option; /* the flag that named the file, such as "--tls-cert" */
    const char *path;   /* NULL if the flag was not given */
};

/* Returns the content of the file, or NULL with one line for the operator in `error`. The functions below
 * normalize the content in place, and can parse it more than once. */
BUF_MEM *certificate_file_load(struct certificate_file file, char *error, size_t error_size);
/* Returns the certificates in the order of the file, or NULL with one line for the operator in `error`. */
STACK_OF(X509) *
    certificate_file_parse(struct certificate_file file, BUF_MEM *content, char *error, size_t error_size);
/* Returns the private key, or NULL with one line for the operator in `error`. It never prompts for a
 * passphrase. */
EVP_PKEY *certificate_file_parse_key(struct certificate_file file, BUF_MEM *content, char *error,
                                     size_t error_size);

#endif
