/* Writes the state of the page into the browser's address, where Reload, Back and a copied link find it. */

/** Browsers ignore or refuse a page that changes its address too often: Safari after 100 times in 30 s. */
const GAP_MS = 400;
/** This many writes need no gap, so that a reload just after a few clicks finds the last of them. */
const BURST = 20;

export class Address {
  /** What the page has last read or written. */
  #known = "";
  #nextWrite = -Infinity;
  #timer = 0;

  /** The part after "#". A write that still waits was meant for another entry of the history, and is dropped. */
  read() {
    clearTimeout(this.#timer);
    this.#known = location.hash.slice(1);
    return this.#known;
  }

  /** Replaces the present entry of the history, at once or after a gap. @param {string} fragment */
  write(fragment) {
    clearTimeout(this.#timer);
    // After Back, the browser changes the address before it sends "hashchange". A write now would destroy that entry.
    if (fragment === this.#known || location.hash.slice(1) !== this.#known) return;
    const now = performance.now();
    if (now < this.#nextWrite) {
      this.#timer = window.setTimeout(() => this.write(fragment), this.#nextWrite - now);
      return;
    }
    this.#nextWrite = Math.max(this.#nextWrite, now - BURST * GAP_MS) + GAP_MS;
    history.replaceState(null, "", `#${fragment}`);
    this.#known = fragment;
  }
}
