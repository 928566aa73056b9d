/* The rules by which a receiver merges a row. src/sim/web/member_rows.c and data_rows.c name them. */

/** @type {Record<string, string>} */
export const RULES = {
  // Heartbeats
  "higher counter": "Within one generation, the higher counter is the later news. The receiver takes it, and notes " +
    "that this member was alive just now.",
  "lower counter": "The receiver knows a later heartbeat already, and keeps it.",
  "same counter": "Nothing new, so this is no sign of life either.",
  "newer generation": "This member has begun a new generation, usually because it has restarted. A newer generation " +
    "wins even with a lower counter.",
  "older generation": "The member has begun a newer generation since. The old one loses even with a higher counter.",
  "newer metadata": "The message has a later version of the member's metadata, and that wins.",
  "only a question": "A pull changes nothing. It only tells the receiver what to answer.",
  "other checksum": "The counter is in a digest, which names no members. The checksums show that the two tables " +
    "differ in a member, a generation or metadata, so the receiver takes no counter from it. Whole rows mend that.",
  // SWIM
  "higher incarnation": "Only a member itself raises its incarnation. So the higher one is the later news, and wins.",
  "older incarnation": "The member has raised its incarnation since, so this claim is stale.",
  "milder state": "With equal incarnations, the graver state stays. Only a higher incarnation clears it.",
  "death at second hand": "The receiver takes this report of a death only as a suspicion, which can still be refuted.",
  // Heartbeats and SWIM
  "graver state": "Within one incarnation or generation, suspect beats alive, and dead or left beats both.",
  "refutation": "The receiver hears something wrong about itself. It raises its incarnation or generation above " +
    "that of the message, and gossips that.",
  "new member": "The receiver did not know this member, and adds it.",
  "unknown member": "The receiver does not know this member, and adds only members that are alive.",
  "only a check": "The receiver has asked for this table only to see who is at that address, which another cluster " +
    "may have by now. It merges nothing. If the answer fits, it may connect again, and merge then.",
  "not mentioned": "The message says nothing of this member, so the row stays.",
  // Any row
  "known already": "The receiver has just what the message says.",
  "row stays": "The row stays as it was. The engine does not tell why, and the three cells do not show it.",
  "row changes": "The engine does not tell why the row changes, and the three cells do not show it.",
  // Events, keys and topics
  "new rumour": "The receiver had not heard this. Now it will tell others.",
  "heard already": "The receiver ignores this copy. Such waste is what makes up for lost messages.",
  "read together": "The receiver reads several messages at once, as after a pause. It learns this rumour, but the " +
    "engine does not tell from which of them.",
  "new key": "The receiver had no value for this key.",
  "newer version": "A writer had seen the receiver's value, and has replaced or deleted it.",
  "concurrent versions": "Neither writer had seen the other's write. Both values are kept, as siblings.",
  "next number": "It is the next message of this publisher. The receiver takes it, and passes it to its children.",
  "old number": "The receiver is past this number already, and ignores the copy.",
};
