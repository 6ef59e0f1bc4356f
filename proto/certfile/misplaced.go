package certfile

import (
	"os"
	"strings"
	"unicode"
)

const (
	// longestPath is Linux's limit.
	maxPathLength = 4096
	// tokenPrefix begins every enrolment token.
	tokenPrefix = "flt_"
)

// Misplaced tells a value that stands where a file's path belongs and is none; "": it may be one. People put the secret
// itself there, and errors about files quote their paths: this one does not.
func Misplaced(value string) string {
	const message = "must be a file path that exists or begins with / or ./ (the value is hidden because it may be a secret); " +
		"save the secret to a file and specify that file's path"
	value = Path(value)
	isPath := strings.HasPrefix(value, "/") || strings.HasPrefix(value, "./") || strings.HasPrefix(value, "../")
	if !isPath && len(value) <= maxPathLength {
		_, err := os.Stat(value) // no secret is the name of a file that is there
		isPath = err == nil
	}
	if value != "" && (!isPath || strings.Contains(value, tokenPrefix) ||
		strings.ContainsFunc(value, unicode.IsControl) || len(value) > maxPathLength) {
		return message
	}
	return ""
}

// Path is a file's, with or without the scheme file://.
func Path(value string) string { return strings.TrimPrefix(strings.TrimSpace(value), "file://") }
