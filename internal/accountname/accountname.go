// Package accountname validates the names of accounts and groups, and the patterns that select them.
//
// Clouddriver accepts any name that is not empty, and a name cannot change once pipelines use it. This package
// therefore rejects only the names that Spinnaker cannot serve, or that cannot be displayed. A valid name is still user
// input: it can contain spaces, quotes, colons and non-ASCII letters, and must be escaped wherever it is embedded.
// Other packages rely on a valid name having no "/", ",", ";", "*", backslash or line break.
package accountname

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/proto/cats"
)

// maxFirstColonIndex is the last position at which the first colon of a name may appear. Clouddriver keeps everything
// up to that colon when it shortens the name of a caching agent. A later colon displaces the hash that tells accounts
// apart, and eventually makes Clouddriver fail.
const maxFirstColonIndex = 94

// maxQuotedLength is how many characters of an overlong value an error message quotes.
const maxQuotedLength = 40

// Validate returns an error that explains why name cannot be the name of an account or a group, or nil.
func Validate(name string) error {
	return validate(name, findNameProblem(name))
}

// ValidatePattern is like Validate, but for a pattern in which * is a wildcard. Every valid name is a valid pattern
// that matches only that name.
func ValidatePattern(pattern string) error {
	return validate(pattern, findCharacterProblem(strings.ReplaceAll(pattern, "*", "x")))
}

// Fold returns the same text for all names that Spinnaker cannot tell apart. Clouddriver's tables ignore case and
// accents. Fiat checks permissions with Java's equalsIgnoreCase, which equates further letters, such as "ı" and "i".
// For an ASCII name, the result is the name in lowercase.
func Fold(name string) string {
	folded := cats.Fold(name)
	// Georgian has three cases, which only the two rules together connect, so it needs a second pass.
	for range 2 {
		folded = cats.Fold(strings.ToLower(strings.ToUpper(folded)))
	}
	return folded
}

// Conflict reports whether Spinnaker would treat two names as the same account.
func Conflict(a, b string) bool {
	// Avoid Fold for typical names. It is slow, and each group is compared with every account.
	if isPlain(a) && isPlain(b) {
		return strings.EqualFold(a, b)
	}
	return a == b || Fold(a) == Fold(b)
}

// isPlain reports whether a name has only ASCII letters, digits and hyphens.
func isPlain(name string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-'
	})
}

func validate(value, problem string) error {
	switch {
	case value == "":
		return errors.New("must not be empty")
	case len(value) > limits.AccountNameBytes:
		return fmt.Errorf("%q is too long (%d bytes, maximum %d)", truncate.Text(value, maxQuotedLength), len(value),
			limits.AccountNameBytes)
	case problem != "":
		return fmt.Errorf("%q %s", value, problem)
	}
	return nil
}

func findNameProblem(name string) string {
	beforeColon, _, hasColon := strings.Cut(name, ":")
	switch {
	case name == "." || name == "..":
		return "is reserved, because Spinnaker uses the name as a segment of URL paths"
	case hasColon && (beforeColon == "encrypted" || beforeColon == "encryptedFile"):
		return "must not be a secret reference; use the account name itself"
	case hasColon && len(utf16.Encode([]rune(beforeColon))) > maxFirstColonIndex:
		return fmt.Sprintf("must not have its first ':' after %d characters, because Clouddriver could not tell its "+
			"cached resources from those of a similar name", maxFirstColonIndex)
	}
	return findCharacterProblem(name)
}

func findCharacterProblem(text string) string {
	for _, r := range text {
		switch {
		case r == utf8.RuneError || !unicode.IsPrint(r):
			return "must not contain a line break or another invisible character"
		case strings.ContainsRune(`/\%;`, r):
			return fmt.Sprintf("must not contain '%c', because Clouddriver rejects it in URL paths, where pipelines "+
				"send the account name", r)
		case r == '\u0345':
			return "must not contain U+0345, because Clouddriver's tables ignore it, but Fiat reads it as a letter"
		case r == ',':
			return "must not contain ',', because Spinnaker separates a user's allowed accounts with commas"
		case strings.ContainsRune("*?[", r):
			return fmt.Sprintf("must not contain '%c', because Clouddriver's cache queries treat it as a wildcard", r)
		}
	}
	switch {
	case strings.Contains(text, "${"):
		return `must not contain "${", because Spinnaker evaluates it as an expression`
	case strings.TrimSpace(text) != text:
		return "must not start or end with a space, because HTTP headers and MySQL ignore such spaces"
	}
	return ""
}
