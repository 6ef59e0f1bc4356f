package rollout

import "fmt"

// Problemf returns a problem with a formatted reason. Use it only for text that the bridge generates, because the
// reason is not redacted.
func Problemf(format string, args ...any) Problem {
	return Problem{Reason: fmt.Sprintf(format, args...)}
}
