/* The front end of the etcd API. Its port has one address. The port's options are the URL by which clients reach
 * it, as a string, or NULL to derive that URL from the address. */
#ifndef COORDD_API_ETCD_ETCD_FRONT_END_H
#define COORDD_API_ETCD_ETCD_FRONT_END_H

struct api;

extern const struct front_end etcd_front_end;

/* Returns that URL, or "" if the etcd API is off. */
const char *etcd_url(const struct api *api);

#endif
