package hint

import "github.com/goferry/goferry/internal/pipeline/operator"

// RetryRequested reports whether the stall of a checkpoint has an operator's request to retry its entry.
// An engine that holds back the key's view should then let it run.
func RetryRequested(stall string) bool { return operator.HasRetry(stall) }
