package diagnosis

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/fairlead/fairlead/internal/truncate"
)

var (
	// urlQueryPattern and urlUserPattern match the parts of a URL that can hold credentials, such as a registry's
	// signed redirect.
	urlQueryPattern  = regexp.MustCompile(`(://[^\s"?]*)\?[^\s"]*`)
	urlUserPattern   = regexp.MustCompile(`://[^\s"/@]*@`)
	ipAddressPattern = regexp.MustCompile(`(\b\d{1,3}(\.\d{1,3}){3}\b|\[[0-9a-f]*:[0-9a-f:]*\])(:\d+)?`)
)

// removeCredentialsAndIPs removes credentials in URLs, and IP addresses, which differ between clusters.
func removeCredentialsAndIPs(text string) string {
	text = urlUserPattern.ReplaceAllString(urlQueryPattern.ReplaceAllString(text, "$1"), "://")
	return ipAddressPattern.ReplaceAllString(text, "<address>")
}

// formatMessage returns text as one printable line of at most maxMessageBytes.
func formatMessage(text string) string {
	return truncateWithEllipsis(strings.Join(strings.Fields(replaceUnprintable(text)), " "), maxMessageBytes)
}

// replaceUnprintable replaces control characters and other invisible characters with spaces.
func replaceUnprintable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}

func truncateWithEllipsis(text string, maxBytes int) string {
	const ellipsis = "…"
	if len(text) <= maxBytes {
		return text
	}
	return truncate.Bytes(text, maxBytes-len(ellipsis)) + ellipsis
}

// withKnownError appends a well-known phrase to message if the error text contains one. It copies nothing else, because
// a container runtime can quote environment variables in its errors.
func withKnownError(message, errorText string) string {
	for _, phrase := range []string{
		"executable file not found", "exec format error", "no such file or directory", "permission denied",
		"read-only file system", "no space left on device", "no command specified",
		"container has runAsNonRoot and image will run as root", "image has non-numeric user",
		"runAsUser breaks non-root policy", "failed to prepare subPath", "failed to assign an IP address",
		"Multi-Attach error", "timed out waiting for the condition", "hostPath type check failed",
		"container init was OOM-killed",
	} {
		if strings.Contains(errorText, phrase) {
			return message + ": " + phrase
		}
	}
	return message
}
