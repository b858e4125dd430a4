// The middleware that carries a trace from the producer of a task to its worker. Only this module needs @opentelemetry/api.

import { context, propagation, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace, type Span, type Tracer } from "@opentelemetry/api";
import type { Middleware } from "./api.js";
import { isError, messageOf } from "./config.js";
import { Release } from "./errors.js";
import { nameOf } from "./task_keys.js";

function spanOptions(kind: SpanKind, queue: string, task: Record<string, string | number | null | undefined>) {
  const attributes: Record<string, string | number> = { "messaging.system": "coordd", "messaging.destination.name": queue };
  for (const [name, value] of Object.entries(task)) if (value) attributes[`coordd.task.${name}`] = value;
  return { kind, attributes };
}

async function within<T>(span: Span, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof Release)) {
      span.recordException(isError(error) ? error : messageOf(error));
      span.setStatus({ code: SpanStatusCode.ERROR, message: messageOf(error) });
    }
    throw error;
  } finally {
    span.end();
  }
}

/** Records a span for each enqueued task, and a child of that span for each attempt. It uses the global propagator. */
export function tracing(tracer: Tracer = trace.getTracer("coordd")): Middleware {
  return {
    enqueue({ queue, headers, payload, options: { group } }, next) {
      const options = spanOptions(SpanKind.PRODUCER, queue, { name: nameOf(payload), group });
      return tracer.startActiveSpan(`send ${queue}`, options, (span) => within(span, async () => {
        propagation.inject(trace.setSpan(context.active(), span), headers);
        const id = await next();
        span.setAttribute("messaging.message.id", id);
        return id;
      }));
    },
    handle({ queue, headers, id, payload, attempt, data: { group } }, next) {
      const options = spanOptions(SpanKind.CONSUMER, queue, { name: nameOf(payload), group, attempt });
      const parent = propagation.extract(ROOT_CONTEXT, headers);
      return tracer.startActiveSpan(`process ${queue}`, options, parent, (span) =>
        within(span.setAttribute("messaging.message.id", id), next));
    },
  };
}
