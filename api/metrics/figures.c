#include "api/metrics/figures.h"

#include "base/memory.h"
#include "coord/primitive/cluster.h"

/* /metrics lists the primitives in this order. */
static const struct figures_kind *const kinds[] = {
    &lock_figures, &queue_figures, &group_figures, &schedule_figures, &breaker_figures, &znode_figures,
};
enum { KINDS = sizeof kinds / sizeof kinds[0], REFRESH_MS = 1000 };

struct figures {
    struct figures_kept kept[KINDS];
    uint64_t next_refresh_ms; /* used only by the node thread */
    pthread_mutex_t links_mutex;
    struct buffer links_text;
};

struct figures *figures_new(void)
{
    struct figures *figures = memory_new(sizeof *figures);
    for (size_t i = 0; i < KINDS; i++) {
        pthread_mutex_init(&figures->kept[i].mutex, NULL);
        figures->kept[i].all = memory_new(kinds[i]->all_size);
        if (kinds[i]->size) figures->kept[i].names = busiest_new(kinds[i]->size, FIGURES_KNOWN_MAX);
    }
    pthread_mutex_init(&figures->links_mutex, NULL);
    return figures;
}

void figures_free(struct figures *figures)
{
    for (size_t i = 0; i < KINDS; i++) {
        pthread_mutex_destroy(&figures->kept[i].mutex);
        free(figures->kept[i].all);
        if (kinds[i]->size) busiest_free(figures->kept[i].names);
    }
    pthread_mutex_destroy(&figures->links_mutex);
    buffer_free(&figures->links_text);
    free(figures);
}

void figures_count(struct figures *figures, const struct event *events)
{
    for (const struct event *event = events; event; event = event->link.next)
        for (size_t i = 0; i < KINDS; i++) {
            if (event->primitive->code != kinds[i]->primitive) continue;
            pthread_mutex_lock(&figures->kept[i].mutex);
            kinds[i]->count(&figures->kept[i], event);
            pthread_mutex_unlock(&figures->kept[i].mutex);
        }
}

void figures_look(struct figures *figures, struct rows *rows, uint64_t now_ms, uint64_t time_ms)
{
    if (now_ms < figures->next_refresh_ms) return;
    figures->next_refresh_ms = now_ms + REFRESH_MS;
    for (size_t i = 0; i < KINDS; i++) {
        if (kinds[i]->size) object_metrics_refresh(kinds[i], &figures->kept[i], rows, time_ms);
        if (kinds[i]->look) kinds[i]->look(&figures->kept[i], rows);
    }
}

/* --- text output --- */

/* The upper bounds of the buckets, in milliseconds. The last bucket has no upper bound. */
static const uint64_t bounds_ms[FIGURE_BUCKETS - 1] = {10, 100, 1000, 10000, 60000, 600000, 3600000};

void figure_add_time(struct figure_times *times, uint64_t ms)
{
    size_t bucket = 0;
    while (bucket < FIGURE_BUCKETS - 1 && ms > bounds_ms[bucket]) bucket++;
    times->by_duration[bucket]++;
    times->sum_ms += ms;
}

void figure_head(struct buffer *out, const char *name, const char *type, const char *help)
{
    buffer_printf(out, "# HELP coordd_%s %s\n# TYPE coordd_%s %s\n", name, help, name, type);
}

static const char *type_of(const struct figure *figure)
{
    size_t size = strlen(figure->name), end = sizeof "_total" - 1;
    if (figure->unit == FIGURE_HISTOGRAM) return "histogram";
    return size > end && strcmp(figure->name + size - end, "_total") == 0 ? "counter" : "gauge";
}

struct text {
    const struct node_view *view;
    uint64_t time_ms;
    const char *label; /* the label for object names; NULL when writing the totals */
    struct buffer *out;
};

static void begin_sample(const struct text *text, const struct figure *figure, const char *suffix,
                         const void *from)
{
    buffer_printf(text->out, "coordd_%s%s", figure->name, suffix);
    if (text->label) busiest_label(from, text->label, text->out);
}

static void add_seconds(struct buffer *out, uint64_t ms)
{
    buffer_printf(out, " %llu.%03u\n", (unsigned long long)(ms / 1000), (unsigned)(ms % 1000));
}

static void add_histogram(const struct text *text, const struct figure *figure, const void *from)
{
    const struct figure_times *times = (const void *)((const char *)from + figure->offset);
    uint64_t cumulative = 0;
    for (size_t b = 0; b < FIGURE_BUCKETS; b++) {
        cumulative += times->by_duration[b];
        begin_sample(text, figure, "_bucket", from);
        if (b < FIGURE_BUCKETS - 1)
            buffer_printf(text->out, ",le=\"%g\"", (double)bounds_ms[b] / 1000);
        else
            buffer_add_text(text->out, ",le=\"+Inf\"");
        buffer_printf(text->out, "} %llu\n", (unsigned long long)cumulative);
    }
    begin_sample(text, figure, "_sum", from);
    buffer_add_byte(text->out, '}');
    add_seconds(text->out, times->sum_ms);
    begin_sample(text, figure, "_count", from);
    buffer_printf(text->out, "} %llu\n", (unsigned long long)cumulative);
}

static void add_line(const struct text *text, const struct figure *figure, const void *from, size_t i)
{
    const void *base = figure->unit == FIGURE_OF_NODE ? (const void *)text->view : from;
    uint64_t value;
    memcpy(&value, (const char *)base + figure->offset + i * sizeof value, sizeof value);
    if (figure->sparse ? !value : text->label && !((const struct busiest_name *)from)->exists) return;
    begin_sample(text, figure, "", from);
    if (figure->count)
        buffer_printf(text->out, "%c%s=\"%s\"", text->label ? ',' : '{', figure->label,
                      figure->events ? figure->events[i].name : figure->values[i]);
    if (figure->count || text->label) buffer_add_byte(text->out, '}');
    if (figure->unit == FIGURE_AGE) value = value && value < text->time_ms ? text->time_ms - value : 0;
    if (figure->unit == FIGURE_AGE || figure->unit == FIGURE_SECONDS)
        add_seconds(text->out, value);
    else
        buffer_printf(text->out, " %llu\n", (unsigned long long)value);
}

/* Appends every metric in the table `figure` for each of the `count` consecutive structs at `from`. */
static void add_figures(const struct text *text, const struct figure *figure, const char *from, size_t size,
                        size_t count)
{
    for (; figure && figure->name; figure++) {
        figure_head(text->out, figure->name, type_of(figure), figure->help);
        for (const char *each = from; each < from + count * size; each += size)
            if (figure->unit == FIGURE_HISTOGRAM)
                add_histogram(text, figure, each);
            else
                for (size_t i = 0; i < (figure->count ? figure->count : 1); i++)
                    add_line(text, figure, each, i);
    }
}

static const struct figure link_figures[] = {
    {.name = "peer_connected",
     .help = "1 if this node is connected to the member in the label `to`; otherwise 0."},
    {.name = "peer_rtt_seconds",
     .help = "Shortest recent round trip to the member `to`. Absent if it is unknown.",
     .unit = FIGURE_SECONDS},
    {.name = "peer_queued_bytes", .help = "Bytes for the member `to` that wait to be sent or acknowledged."},
    {.name = "peer_reconnections_total",
     .help = "Connections with the member `to` that were replaced while it kept running."},
    {.name = "peer_restarts_total", .help = "Times that the member `to` came back as a new process."},
    {.name = "peer_sent_packets_total", .help = "TCP segments with data that were sent to the member `to`."},
    {.name = "peer_retransmissions_total", .help = "TCP segments that were sent to the member `to` again."},
};
enum { LINK_FIGURES = sizeof link_figures / sizeof *link_figures };

static void add_link(struct buffer *out, size_t which, const struct cluster_link *link)
{
    const uint64_t values[LINK_FIGURES] = {link->connected,      link->rtt_ms,   link->queued_bytes,
                                           link->reconnections,  link->restarts, link->sent_packets,
                                           link->retransmissions};
    bool is_time = link_figures[which].unit == FIGURE_SECONDS;
    if (is_time && !values[which]) return;
    buffer_printf(out, "coordd_%s{to=", link_figures[which].name);
    label_value(link->to, out);
    buffer_add_byte(out, '}');
    if (is_time)
        add_seconds(out, values[which]);
    else
        buffer_printf(out, " %llu\n", (unsigned long long)values[which]);
}

void figures_set_links(struct figures *figures, struct list links)
{
    struct buffer *out = &figures->links_text;
    pthread_mutex_lock(&figures->links_mutex);
    out->size = 0;
    for (size_t i = 0; i < LINK_FIGURES; i++) {
        figure_head(out, link_figures[i].name, type_of(&link_figures[i]), link_figures[i].help);
        for (size_t k = 0; k < links.count; k++)
            add_link(out, i, (const struct cluster_link *)links.items + k);
    }
    pthread_mutex_unlock(&figures->links_mutex);
}

static void add_omitted(struct figures *figures, struct buffer *out)
{
    figure_head(out, "metrics_omitted_objects", "gauge",
                "Held locks, queues, groups and circuit breakers that have no series of their own, because "
                "only 20, 100, 50 and 50 of them are listed.");
    for (size_t i = 0; i < KINDS; i++) {
        if (!kinds[i]->size) continue;
        pthread_mutex_lock(&figures->kept[i].mutex);
        unsigned long long omitted = figures->kept[i].omitted;
        pthread_mutex_unlock(&figures->kept[i].mutex);
        buffer_printf(out, "coordd_metrics_omitted_objects{kind=\"%s\"} %llu\n", kinds[i]->label, omitted);
    }
}

void figures_text(struct figures *figures, const struct node_view *view, uint64_t time_ms, struct buffer *out)
{
    pthread_mutex_lock(&figures->links_mutex);
    buffer_add_slice(out, buffer_slice(&figures->links_text));
    pthread_mutex_unlock(&figures->links_mutex);
    for (size_t i = 0; i < KINDS; i++) {
        const struct figures_kind *kind = kinds[i];
        struct figures_kept *kept = &figures->kept[i];
        void *busiest[FIGURES_SHOWN_MAX];
        char *all = memory_new(kind->all_size), *each = memory_new(kind->shown * kind->size);
        pthread_mutex_lock(&kept->mutex);
        size_t count = kind->size ? busiest_shown(kept->names, busiest, kind->shown) : 0;
        for (size_t k = 0; k < count; k++) memcpy(each + k * kind->size, busiest[k], kind->size);
        memcpy(all, kept->all, kind->all_size);
        pthread_mutex_unlock(&kept->mutex);
        add_figures(&(struct text){view, time_ms, NULL, out}, kind->all, all, kind->all_size, 1);
        add_figures(&(struct text){view, time_ms, kind->label, out}, kind->each, each, kind->size, count);
        free(all);
        free(each);
    }
    add_omitted(figures, out);
}
