package certfile

// Misplaced calls PathProblem.
//
// Deprecated: Use [PathProblem].
func Misplaced(value string) string {
	return PathProblem(value)
}
