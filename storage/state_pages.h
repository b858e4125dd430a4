/* Validates data.mdb before LMDB maps it. LMDB trusts every page number, so accessing a page that is
 * missing from a truncated file would kill the process with SIGBUS. */
#ifndef COORDD_STORAGE_STATE_PAGES_H
#define COORDD_STORAGE_STATE_PAGES_H

enum state_pages {
    STATE_PAGES_WHOLE,
    STATE_PAGES_NO_META, /* the file does not begin with the meta pages of LMDB 0.9 */
    STATE_PAGES_CUT,     /* pages that the newest transaction needs are missing or invalid */
    STATE_PAGES_UNREADABLE
};

/* Checks the two meta pages. It walks the B+ trees only if the file ends before the last page ever
 * allocated. That alone is not damage, because LMDB does not write a page that it allocated and freed in
 * the same transaction. */
enum state_pages state_pages_look(int file);

#endif
