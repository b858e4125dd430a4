/* Validates the structure of the state's file before LMDB opens it. LMDB trusts every byte of it. */
#ifndef COORDD_STORAGE_PAGE_SURVEY_H
#define COORDD_STORAGE_PAGE_SURVEY_H

#include "storage/pages/page_file.h"

/* Fills in `file`, whose map must cover exactly the file. Reports damage unless each tree is well formed and sorted, and
 * no page is used twice or is both used and free. The caller must still verify the records. */
void page_survey(struct page_file *file, int descriptor);

#endif
