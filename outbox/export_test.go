package outbox

// Dropped is the process's count of dropped outboxes.
var Dropped = &dropped
