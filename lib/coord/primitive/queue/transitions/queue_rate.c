#include "coord/primitive/queue/transitions/queue_rate.h"

uint64_t rate_interval_us(uint64_t rate, const struct queue_config *config)
{
    return config->rate_per_ms * 1000 / rate;
}

uint64_t rate_slack_us(uint64_t rate, const struct queue_config *config)
{
    return (config->rate_burst - 1) * rate_interval_us(rate, config);
}

/* A time that is more than one burst ahead was charged under an earlier, lower rate, and no longer counts. */
static bool is_of_earlier_rate(uint64_t rate, const struct queue_config *config, uint64_t rate_us,
                               uint64_t now_ms)
{
    return rate_us > now_ms * 1000 + rate_slack_us(rate, config) + rate_interval_us(rate, config);
}

bool rate_allows(uint64_t rate, const struct queue_config *config, uint64_t rate_us, uint64_t now_ms,
                 uint64_t *at_ms)
{
    if (!rate || is_of_earlier_rate(rate, config, rate_us, now_ms)) return true;
    if (rate_us <= now_ms * 1000 + rate_slack_us(rate, config)) return true;
    *at_ms = (rate_us - rate_slack_us(rate, config) + 999) / 1000;
    return false;
}

uint64_t rate_taken(uint64_t rate, const struct queue_config *config, uint64_t rate_us, uint64_t now_ms)
{
    if (!rate) return rate_us;
    if (rate_us < now_ms * 1000 || is_of_earlier_rate(rate, config, rate_us, now_ms)) rate_us = now_ms * 1000;
    return rate_us + rate_interval_us(rate, config);
}
