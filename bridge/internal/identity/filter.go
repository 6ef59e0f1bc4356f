package identity

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// filter is a regular expression that is looked for in a distinguished name.
//
// An attribute that it names must be one of the certificate. Many authorities let whoever asks for a certificate choose
// its common name, and "UID=abc:123:ksvc" is to find no certificate that is merely called so (CN=UID=abc:123:ksvc).
type dnFilter struct {
	*regexp.Regexp

	// names finds what looks like one of the attributes that the expression names; nil: it names none.
	attributePattern *regexp.Regexp
}

// word is what may be the name of an attribute.
var wordPattern = regexp.MustCompile(`[A-Za-z]+`)

func newDNFilter(e *regexp.Regexp) dnFilter {
	f := dnFilter{Regexp: e}
	if !strings.Contains(e.String(), "=") {
		return f
	}
	ignoreCase := strings.Contains(e.String(), "(?i")
	var attributes []string
	for _, name := range slices.Sorted(maps.Values(attributeNames)) {
		if slices.ContainsFunc(wordPattern.FindAllString(e.String(), -1), func(w string) bool {
			return w == name || ignoreCase && strings.EqualFold(w, name)
		}) {
			attributes = append(attributes, name)
		}
	}
	if len(attributes) == 0 {
		return f
	}
	flags := ""
	if ignoreCase {
		flags = "(?i)"
	}
	f.attributePattern = regexp.MustCompile(flags + "(?:" + strings.Join(attributes, "|") + ")=")
	return f
}

// notEqual stands for the "=" of what looks like an attribute and is part of a value.
const maskedEquals = "\ufffd"

func (f dnFilter) matches(name []byte) bool {
	return f.MatchString(formatDNWith(name, func(attribute, value string) string {
		if f.attributePattern == nil {
			return value
		}
		var text strings.Builder
		offset := 0
		for _, match := range f.attributePattern.FindAllStringIndex(value, -1) {
			text.WriteString(value[offset : match[1]-1])
			offset = match[1]
			if f.containsLiteral(attribute + "=" + value[:match[1]]) {
				text.WriteString("=")
			} else {
				text.WriteString(maskedEquals)
			}
		}
		return text.String() + value[offset:]
	}))
}

// spells tells whether the expression has the beginning of an attribute in so many words: then the value is meant to be
// like this.
func (f dnFilter) containsLiteral(prefix string) bool {
	return strings.Contains(f.String(), prefix) || strings.Contains(f.String(), regexp.QuoteMeta(prefix))
}
