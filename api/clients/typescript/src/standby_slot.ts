// The shared memory in which the application's thread lists its grants. Writing there is much cheaper than sending a message.

import type { Tenure } from "./tenure.js";

const PAGE_BYTES = 64 * 1024;
const SMALLEST_SLOT = 256;
// A slot has two 32-bit integers (its ID and the length of its text), the five numbers of `State`, `expectedAt`, and the text.
const HEADER_BYTES = 56;

/** The fields that can change with each renewal. */
export type State = Pick<Tenure, "renewAt" | "stopAt" | "limit" | "ttl" | "load">;

export interface Page {
  memory: SharedArrayBuffer;
  slotBytes: number;
}

interface Views {
  integers: Int32Array;
  numbers: Float64Array;
  bytes: Buffer;
}

/** Describes one grant. Only the application's thread writes, so a read is valid if the ID is the same before and after it. */
export class Slot {
  constructor(private readonly views: Views, private readonly offset: number, readonly size: number) {}

  /** 0 means that the slot is free. */
  get id(): number {
    return Atomics.load(this.views.integers, this.offset / 4);
  }

  set id(id: number) {
    Atomics.store(this.views.integers, this.offset / 4, id);
  }

  get text(): string {
    const start = this.offset + HEADER_BYTES;
    return this.views.bytes.toString("utf8", start, start + (this.views.integers[this.offset / 4 + 1] ?? 0));
  }

  set text(text: string) {
    this.views.integers[this.offset / 4 + 1] = this.views.bytes.write(text, this.offset + HEADER_BYTES);
  }

  /** When the standby takes over. It is written last, so a change shows that the other numbers have changed, too. */
  get renewAt(): number {
    return this.#read(1);
  }

  /** After this time, the application's thread is stalled, and not just waiting for a node. */
  get expectedAt(): number {
    return this.#read(6);
  }

  set expectedAt(time: number) {
    this.views.numbers[this.offset / 8 + 6] = time;
  }

  get state(): State {
    return { renewAt: this.renewAt, stopAt: this.#read(2), limit: this.#read(3), ttl: this.#read(4), load: this.#read(5) };
  }

  setState(renewAt: number, { stopAt, limit, ttl, load }: State): void {
    const { numbers } = this.views;
    const start = this.offset / 8;
    numbers[start + 5] = load;
    numbers[start + 4] = ttl;
    numbers[start + 3] = limit;
    numbers[start + 2] = stopAt;
    numbers[start + 1] = renewAt;
  }

  #read(index: number): number {
    return this.views.numbers[this.offset / 8 + index] ?? 0;
  }
}

export function slotsOf({ memory, slotBytes }: Page): Slot[] {
  const views = { integers: new Int32Array(memory), numbers: new Float64Array(memory), bytes: Buffer.from(memory) };
  return Array.from({ length: memory.byteLength / slotBytes }, (_, index) => new Slot(views, index * slotBytes, slotBytes));
}

/** Reuses slots, whose sizes are powers of two, and adds pages as needed. */
export class SlotPool {
  readonly #free = new Map<number, Slot[]>();

  constructor(private readonly onPage: (page: Page) => void) {}

  /** Returns a slot that contains the text, and has no ID yet. */
  take(text: string): Slot {
    let slotBytes = SMALLEST_SLOT;
    while (slotBytes < HEADER_BYTES + 3 * text.length) slotBytes *= 2; // A UTF-16 code unit takes up to 3 bytes.
    const slot = this.#free.get(slotBytes)?.pop();
    if (slot) {
      slot.text = text;
      return slot;
    }
    const page = { memory: new SharedArrayBuffer(Math.max(PAGE_BYTES, slotBytes)), slotBytes };
    this.#free.set(slotBytes, slotsOf(page));
    this.onPage(page);
    return this.take(text);
  }

  free(slot: Slot): void {
    slot.id = 0;
    this.#free.get(slot.size)?.push(slot);
  }
}
