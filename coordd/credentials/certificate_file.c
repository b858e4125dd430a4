#include "coordd/credentials/certificate_file.h"

#include "base/check.h"
#include "base/encoding.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/buffer.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <stdio.h>
#include <unistd.h>

enum { FILE_MAX_BYTES = 64 * 1024 * 1024, READ_BYTES = 16 * 1024 };

/* Returns 0 or an errno. The file is read only once, so it may be a pipe. */
static int read_all(int fd, BUF_MEM *content)
{
    for (;;) {
        size_t size = content->length;
        if (size > FILE_MAX_BYTES) return EFBIG;
        CHECK(BUF_MEM_grow_clean(content, size + READ_BYTES));
        ssize_t got = read(fd, content->data + size, READ_BYTES);
        content->length = size + (got > 0 ? (size_t)got : 0);
        if (got == 0) return 0;
        if (got < 0 && errno != EINTR) return errno;
    }
}

/* With `in_any_encoding`, it skips the zero bytes that UTF-16 and UTF-32 put between ASCII characters. */
static size_t count_pem_blocks(const BUF_MEM *content, bool in_any_encoding)
{
    static const char begin[] = "-BEGIN ";
    size_t count = 0, matched = 0;
    for (size_t i = 0; i < content->length; i++) {
        char byte = content->data[i];
        if (!byte && in_any_encoding) continue;
        matched = byte == begin[matched] ? matched + 1 : byte == begin[0];
        count += matched == sizeof begin - 1;
        matched %= sizeof begin - 1;
    }
    return count;
}

/* Converts the content to UTF-8. Returns false if a PEM block is unreadable, which OpenSSL would skip. */
static bool decode(BUF_MEM **content)
{
    size_t blocks = count_pem_blocks(*content, true);
    struct slice file = slice_of((*content)->data, (*content)->length);
    enum encoding encoding = encoding_of(file);
    if (encoding != ENCODING_UTF8) {
        BUF_MEM *text = BUF_MEM_new();
        CHECK(text && BUF_MEM_grow_clean(text, ENCODING_DECODED_MAX(file.size)));
        text->length = encoding_decode_utf16(encoding, &file, (uint8_t *)text->data);
        BUF_MEM_free(*content);
        *content = text;
    }
    return count_pem_blocks(*content, false) == blocks;
}

/* OpenSSL wipes a BUF_MEM when it grows or is freed, so no copy of a private key stays in memory. */
BUF_MEM *certificate_file_load(struct certificate_file file, char *error, size_t error_size)
{
    BUF_MEM *content = BUF_MEM_new();
    CHECK(content);
    int fd = open(file.path, O_RDONLY | O_CLOEXEC);
    int failure = fd < 0 ? errno : read_all(fd, content);
    if (fd >= 0) close(fd);
    if (!failure && decode(&content)) return content;
    if (failure)
        snprintf(error, error_size, "cannot read %s %s: %s", file.option, file.path, strerror(failure));
    else
        snprintf(error, error_size,
                 "%s %s mixes encodings, or is UTF-32, or UTF-16 without a byte order mark; save it as UTF-8",
                 file.option, file.path);
    BUF_MEM_free(content);
    return NULL;
}

static bool contains(const BUF_MEM *content, struct slice text)
{
    return memmem(content->data, content->length, text.data, text.size) != NULL;
}

static bool is_pem(const BUF_MEM *content)
{
    return contains(content, SLICE("-----BEGIN "));
}

/* Concatenating files that lack a final newline puts the end of one PEM block and the start of the next on
 * the same line. */
static BIO *copy_with_separate_blocks(const BUF_MEM *content)
{
    const struct slice dashes = SLICE("-----"), joint = SLICE("----------BEGIN ");
    const char *at = content->data, *end = at + content->length;
    BIO *copy = BIO_new(BIO_s_mem());
    CHECK(copy);
    BIO_set_mem_eof_return(copy, 0);
    while (at < end) {
        const char *found = memmem(at, (size_t)(end - at), joint.data, joint.size);
        const char *next = found ? found + dashes.size : end;
        CHECK(BIO_write(copy, at, (int)(next - at)) > 0 && BIO_write(copy, "\n", 1) == 1);
        at = next;
    }
    return copy;
}

/* PEM is ASCII. Dropping all other bytes and any indentation repairs a byte order mark in the middle of
 * concatenated files, and text that was pasted from YAML. OpenSSL would silently skip such a certificate. */
static BIO *open_pem(BUF_MEM *content)
{
    size_t size = 0;
    for (size_t i = 0; i < content->length; i++) {
        unsigned char byte = (unsigned char)content->data[i];
        bool indents = (byte == ' ' || byte == '\t') && (!size || content->data[size - 1] == '\n');
        if (byte && byte < 0x80 && !indents) content->data[size++] = (char)byte;
    }
    content->length = size;
    return copy_with_separate_blocks(content);
}

static bool is_der_of(const BUF_MEM *content, const ASN1_ITEM *type)
{
    const unsigned char *at = (const unsigned char *)content->data;
    ASN1_VALUE *value = ASN1_item_d2i(NULL, &at, (long)content->length, type);
    bool parsed = value != NULL;
    ASN1_item_free(value, type);
    return parsed;
}

/* Explains why nothing usable was found in the file. */
static const char *wrong_content(const BUF_MEM *content, const char *otherwise)
{
    if (!content->length) return "is empty";
    if (is_der_of(content, ASN1_ITEM_rptr(PKCS12)))
        return "is a PKCS #12 archive; convert it to PEM with: openssl pkcs12 -nodes -in FILE -out NEW";
    if (contains(content, SLICE("-----BEGIN PKCS7")) || is_der_of(content, ASN1_ITEM_rptr(PKCS7)))
        return "is a PKCS #7 bundle; convert it to PEM with: openssl pkcs7 -print_certs -in FILE -out NEW";
    if (contains(content, SLICE("CERTIFICATE REQUEST-----"))) return "is a certificate signing request (CSR)";
    return otherwise;
}

/* --- certificates --- */

static int no_passphrase(char *passphrase, int size, int writing, void *asked)
{
    (void)writing;
    if (size > 0) passphrase[0] = 0;
    if (asked) *(bool *)asked = true;
    return 0;
}

/* parse_pem and parse_der return false if the file has a damaged certificate. */
static bool parse_pem(BUF_MEM *content, STACK_OF(X509) * certificates)
{
    BIO *pem = open_pem(content);
    ERR_clear_error();
    for (X509 *each; (each = PEM_read_bio_X509_AUX(pem, NULL, no_passphrase, NULL));)
        CHECK(sk_X509_push(certificates, each));
    BIO_free(pem);
    unsigned long last = ERR_peek_last_error();
    return ERR_GET_LIB(last) == ERR_LIB_PEM && ERR_GET_REASON(last) == PEM_R_NO_START_LINE;
}

static bool parse_der(const BUF_MEM *content, STACK_OF(X509) * certificates)
{
    const unsigned char *at = (const unsigned char *)content->data, *end = at + content->length;
    for (X509 *each; at < end && (each = d2i_X509(NULL, &at, end - at));)
        CHECK(sk_X509_push(certificates, each));
    return at == end || sk_X509_num(certificates) == 0;
}

STACK_OF(X509) *
    certificate_file_parse(struct certificate_file file, BUF_MEM *content, char *error, size_t error_size)
{
    STACK_OF(X509) *certificates = sk_X509_new_null();
    CHECK(certificates);
    bool intact = is_pem(content) ? parse_pem(content, certificates) : parse_der(content, certificates);
    int count = sk_X509_num(certificates);
    if (!intact)
        snprintf(error, error_size, "%s %s is damaged: certificate %d in it is truncated or malformed",
                 file.option, file.path, count + 1);
    else if (!count)
        snprintf(error, error_size, "%s %s %s", file.option, file.path,
                 wrong_content(content, "contains no certificate in PEM or DER format"));
    ERR_clear_error();
    if (intact && count) return certificates;
    sk_X509_pop_free(certificates, X509_free);
    return NULL;
}

/* --- private keys --- */

static EVP_PKEY *parse_key(BUF_MEM *content, bool *encrypted)
{
    if (!is_pem(content)) {
        const unsigned char *at = (const unsigned char *)content->data;
        *encrypted =
            /* An encrypted PKCS #8 key has the ASN.1 structure of X509_SIG. */
            is_der_of(content, ASN1_ITEM_rptr(X509_SIG));
        return d2i_AutoPrivateKey(NULL, &at, (long)content->length);
    }
    BIO *pem = open_pem(content);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(pem, NULL, no_passphrase, encrypted);
    BIO_free(pem);
    return key;
}

EVP_PKEY *certificate_file_parse_key(struct certificate_file file, BUF_MEM *content, char *error,
                                     size_t error_size)
{
    bool encrypted = false;
    EVP_PKEY *key = parse_key(content, &encrypted);
    if (!key)
        snprintf(error, error_size, "%s %s %s", file.option, file.path,
                 encrypted ? "is encrypted with a passphrase; decrypt it with: openssl pkey -in FILE -out NEW"
                           : wrong_content(content, "contains no private key in PEM or DER format"));
    ERR_clear_error();
    return key;
}
