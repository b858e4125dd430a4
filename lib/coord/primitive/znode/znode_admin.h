/* The operations of the HTTP API. */
#ifndef COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_ADMIN_H
#define COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_ADMIN_H

#include "coord/apply.h"

/* --- znode_admin.c --- */
extern const struct record znode_no_args_record, znode_totals_record, znode_name_record, znode_view_record,
    znode_list_args_record, znode_list_record, znode_delete_record, znode_deleted_record,
    znode_sessions_args_record, znode_sessions_record, znode_session_id_record, znode_ended_record;
void znode_status(struct apply *apply, const void *arguments);
void znode_get(struct apply *apply, const void *arguments);
void znode_get_touches(struct footprint *footprint, const void *arguments);
void znode_list(struct apply *apply, const void *arguments);
void znode_delete(struct apply *apply, const void *arguments);
void znode_deletion_touches(struct footprint *footprint, const void *arguments);
void znode_sessions(struct apply *apply, const void *arguments);
void znode_end_session(struct apply *apply, const void *arguments);

/* --- znode_transfer.c --- */
extern const struct record znode_import_record, znode_import_begin_record, znode_import_add_record,
    znode_import_finish_record;
void znode_import_begin(struct apply *apply, const void *arguments);
void znode_import_add(struct apply *apply, const void *arguments);
void znode_import_finish(struct apply *apply, const void *arguments);
void znode_import_abort(struct apply *apply, const void *arguments);

#endif
