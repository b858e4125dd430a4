/* The format is that of RFC 2253. OpenSSL's version of it has more keywords, and escapes different characters. */
#include "api/zookeeper/subject.h"

static const char *keyword_of(const ASN1_OBJECT *type)
{
    static const struct {
        int nid;
        const char *keyword;
    } keywords[] = {{NID_commonName, "CN"},
                    {NID_localityName, "L"},
                    {NID_stateOrProvinceName, "ST"},
                    {NID_organizationName, "O"},
                    {NID_organizationalUnitName, "OU"},
                    {NID_countryName, "C"},
                    {NID_streetAddress, "STREET"},
                    {NID_domainComponent, "DC"},
                    {NID_userId, "UID"}};
    for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++)
        if (keywords[i].nid == OBJ_obj2nid(type)) return keywords[i].keyword;
    return NULL;
}

static void add_escaped(struct slice text, struct buffer *out)
{
    size_t first = 0, end = text.size;
    while (first < end && text.data[first] == ' ') first++;
    while (first < end && text.data[end - 1] == ' ') end--;
    for (size_t i = 0; i < text.size; i++) {
        if (i < first || i >= end || strchr(",=+<>#;\"\\", text.data[i])) buffer_add_byte(out, '\\');
        buffer_add_slice(out, text.data[i] ? slice_of(text.data + i, 1) : SLICE("00"));
    }
}

static void add_attribute(const X509_NAME_ENTRY *entry, struct buffer *out)
{
    const ASN1_OBJECT *type = X509_NAME_ENTRY_get_object(entry);
    const char *keyword = keyword_of(type);
    unsigned char *bytes = NULL;
    char number[128] = "";
    OBJ_obj2txt(number, sizeof number, type, 1);
    buffer_printf(out, "%s=", keyword ? keyword : number);
    int size = keyword ? ASN1_STRING_to_UTF8(&bytes, X509_NAME_ENTRY_get_data(entry)) : -1;
    if (size >= 0) {
        add_escaped(slice_of(bytes, (size_t)size), out);
    } else {
        size = i2d_ASN1_PRINTABLE(X509_NAME_ENTRY_get_data(entry), &bytes);
        buffer_add_byte(out, '#');
        for (int i = 0; i < size; i++) buffer_printf(out, "%02x", bytes[i]);
    }
    OPENSSL_free(bytes);
}

static int set_of(const X509_NAME *name, int index)
{
    return X509_NAME_ENTRY_set(X509_NAME_get_entry(name, index));
}

/* The sets of attributes appear in reverse order, but the attributes within a set do not. */
void zk_subject_text(const X509_NAME *name, struct buffer *out)
{
    for (int end = X509_NAME_entry_count(name), first; end > 0; end = first) {
        first = end - 1;
        while (first > 0 && set_of(name, first - 1) == set_of(name, first)) first--;
        for (int i = first; i < end; i++) {
            if (i > first) buffer_add_byte(out, '+');
            add_attribute(X509_NAME_get_entry(name, i), out);
        }
        if (first > 0) buffer_add_byte(out, ',');
    }
}
