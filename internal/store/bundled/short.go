package bundled

// ShortLog is the greatest length of a short log, counting trimmed and forgotten entries. Round trips dominate the
// cost of expiring or deleting such a log, so engines do that for many of them at once.
const ShortLog = 32
