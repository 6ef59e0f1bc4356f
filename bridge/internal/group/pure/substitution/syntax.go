package substitution

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/spelling"
)

// A reference is the part of a placeholder that identifies its value, such as "values.replicas".
const (
	accountReference = "account"
	labelPrefix      = "labels."
	valuePrefix      = "values."
)

const (
	opening = "(("
	// maxTypoDistance is the edit distance from which a name is no longer suggested as a correction.
	maxTypoDistance = 3
)

var (
	// markerPattern matches the start of an escape sequence, of a placeholder, or of a placeholder with a misspelled
	// separator or prefix. It does not match other identifiers, such as the metric fairlead_accounts.
	markerPattern = regexp.MustCompile(`\(\((?i:!+ *fairlead|` +
		` *fairlead(?: *[.)]|.?(?:account *[|)]|(?:labels|values)[.:/]))|` +
		`!* *(?:` + misspellingsPattern("fairlead") + `)\.(?:account\b|labels\.|values\.))`)
	// placeholderPattern matches a valid placeholder at the start of a string.
	placeholderPattern = regexp.MustCompile(
		`^\(\(fairlead\.(account|labels\.[\w./:-]{1,63}|values\.[A-Za-z][\w-]{0,62})(\|string)?\)\)`)
	// attemptPattern matches the part of an invalid placeholder that an error can quote.
	attemptPattern = regexp.MustCompile(`^\(\([\w ./:|-]{1,100}\){0,2}`)
)

// misspellingsPattern returns a regular expression that matches word with one letter omitted, replaced, added or
// swapped with the next one.
func misspellingsPattern(word string) string {
	var patterns []string
	for i := range len(word) {
		patterns = append(patterns, word[:i]+`\w?`+word[i+1:], word[:i]+`[\w-]`+word[i:])
		if i > 0 {
			patterns = append(patterns, word[:i-1]+word[i:i+1]+word[i-1:i]+word[i+1:])
		}
	}
	return strings.Join(patterns, "|")
}

// segment is a part of a string: plain text, an escape sequence or a placeholder.
type segment struct {
	// source is the segment as the user wrote it.
	source string
	// reference is empty unless the segment is a placeholder. text replaces any other segment.
	reference, text string
	forceString     bool
}

// HasPlaceholder reports whether text contains a valid or invalid placeholder, or an escape sequence.
func HasPlaceholder(text []byte) bool { return markerPattern.Match(text) }

// StepHasPlaceholder is like HasPlaceholder for the manifest or the patch of a step.
func StepHasPlaceholder(step plan.Step) bool {
	return HasPlaceholder(kube.Manifests(step.Op)) || HasPlaceholder(step.Op.GetPatch().GetPatch())
}

func formatPlaceholder(reference string) string { return "((fairlead." + reference + "))" }

// parseString splits text into segments. An error quotes an invalid placeholder only if mayQuote is true.
func parseString(text string, mayQuote bool) (segments []segment, err error) {
	// At least every second segment counts toward maxPlaceholders, so the caller rejects an incomplete result.
	for text != "" && len(segments) < 2*(maxPlaceholders+1) {
		var next segment
		switch marker := markerPattern.FindStringIndex(text); {
		case marker == nil:
			next = segment{source: text, text: text}
		case marker[0] > 0:
			next = segment{source: text[:marker[0]], text: text[:marker[0]]}
		case strings.HasPrefix(text, opening+"!"):
			next = segment{source: opening + "!", text: opening}
		default:
			match := placeholderPattern.FindStringSubmatch(text)
			if match == nil {
				return nil, invalidPlaceholderError(text, mayQuote)
			}
			next = segment{source: match[0], reference: match[1], forceString: match[2] != ""}
		}
		segments, text = append(segments, next), text[len(next.source):]
	}
	return segments, nil
}

// invalidPlaceholderError returns the error for the invalid placeholder at the start of text.
func invalidPlaceholderError(text string, mayQuote bool) error {
	const fix = "use ((fairlead.account)), ((fairlead.labels.KEY)) or ((fairlead.values.NAME)), " +
		"or write ((!fairlead for the literal text"
	if !mayQuote {
		return errors.New("invalid placeholder; " + fix)
	}
	attempt := attemptPattern.FindString(text)
	if correction := correctPlaceholder(attempt); correction != "" {
		return fmt.Errorf("invalid placeholder %q; did you mean %s?", attempt, correction)
	}
	return fmt.Errorf("invalid placeholder %q; %s", attempt, fix)
}

// correctPlaceholder returns the valid placeholder that the user probably meant, or "".
func correctPlaceholder(attempt string) string {
	body, modifier, hasModifier := strings.Cut(strings.ReplaceAll(strings.Trim(attempt, "()"), " ", ""), "|")
	words := strings.SplitN(body, ".", 3)
	if len(words) < 2 || hasModifier && spelling.EditDistance(modifier, "string") > maxTypoDistance {
		return ""
	}
	words[1] = spelling.ClosestMatch(words[1], []string{"account", "labels", "values"}, maxTypoDistance)
	reference := strings.Join(words[1:], ".")
	if hasModifier {
		reference += "|string"
	}
	if correction := formatPlaceholder(reference); placeholderPattern.MatchString(correction) {
		return correction
	}
	return ""
}
