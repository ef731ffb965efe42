package sheetstest

// P3 is [P1], except that creating developer metadata with an id that is in use succeeds.
//
// Deprecated: The service documents the opposite, and the queue's fence does not hold under P3.
const P3 Profile = 2
