/* See generated_token.h. */
#include "coordd/credentials/generated_token.h"

#include "base/check.h"
#include "base/failure.h"
#include "coordd/config/config_ports.h"
#include "coordd/process/log.h"
#include "storage/datadir.h"
#include "storage/disk.h"

#include <errno.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>

enum { RANDOM_BYTES = 32, TEXT_BYTES = (RANDOM_BYTES + 2) / 3 * 4 };

/* A data directory may contain hidden files before its first start, also for the previous release. */
#define TOKEN_FILE "/.admin-token"

/* An operator who has accepted a gap wants clients without credentials, and a token would reject them. */
static bool needs_token(const struct config *config)
{
    struct port_settings settings = config_ports(config);
    const struct port_addresses *http = &settings.ports[PORT_HTTP];
    return !(config->accept_access_gap && *config->accept_access_gap) &&
           (http->remote_plain || (http->remote_tls && !settings.requires_certificate));
}

/* Returns 0 or a negative errno. A crash leaves either no token or a complete one. */
static int write_token(struct config *config, const char *path)
{
    const char *unfinished = (const char *)arena_printf(&config->texts, "%s.new", path).data;
    uint8_t random[RANDOM_BYTES], line[TEXT_BYTES + 1];
    CHECK(RAND_bytes(random, sizeof random) == 1);
    EVP_EncodeBlock(line, random, sizeof random);
    line[TEXT_BYTES] = '\n';
    disk_remove(unfinished);
    int file = disk_open(unfinished, true);
    if (file < 0) return file;
    int failure = disk_write(file, 0, slice_of(line, sizeof line));
    if (!failure) failure = disk_sync(file);
    disk_close(file);
    if (!failure) failure = disk_rename(unfinished, path);
    return failure ? failure : disk_sync_directory(config->data_dir);
}

static bool generate_if_fresh(struct config *config, const char *path, char *error, size_t error_size)
{
    struct datadir *directory = datadir_take(config->data_dir, error, error_size);
    if (!directory) return false;
    int failure = datadir_fresh(directory) ? write_token(config, path) : 0;
    datadir_close(directory);
    return !failure ||
           FAILURE(error, error_size, "cannot write the admin token to %s: %s", path, strerror(-failure));
}

bool generated_token_adopt(struct config *config, char *error, size_t error_size)
{
    bool has_peer_setting = config->peer_listen || config->initial_cluster || config->join;
    if (!getenv("COORD_GENERATE_ADMIN_TOKEN") || config->admin_token_file || has_peer_setting) return true;
    const char *path = (const char *)arena_printf(&config->texts, "%s" TOKEN_FILE, config->data_dir).data;
    if (disk_size_at(path) < 0 && needs_token(config) && !generate_if_fresh(config, path, error, error_size))
        return false;
    if (disk_size_at(path) == -ENOENT) return true;
    config->admin_token_file = path;
    CHECK(setenv("COORDD_ADMIN_TOKEN_FILE", path, 1) == 0); /* A reload reads the settings again. */
    LOG(INFO, "clients need the generated admin token", {"file", path},
        {"do", (const char *)arena_printf(&config->texts, "docker exec CONTAINER cat %s", path).data});
    return true;
}
