package identity

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// dnFilter is a regular expression that is matched against a distinguished name.
//
// An attribute in the expression matches only a real attribute of the certificate, never text inside a value. Many CAs
// let the requester choose the common name. Without this rule, a certificate with CN=UID=abc:123:ksvc would match the
// filter "UID=abc:123:ksvc".
type dnFilter struct {
	*regexp.Regexp

	// attributePattern matches text that looks like one of the expression's attributes. It is nil if the expression has
	// no attributes.
	attributePattern *regexp.Regexp
}

// attributeNamePattern matches a possible attribute name.
var attributeNamePattern = regexp.MustCompile(`[A-Za-z]+`)

func newDNFilter(e *regexp.Regexp) dnFilter {
	f := dnFilter{Regexp: e}
	if !strings.Contains(e.String(), "=") {
		return f
	}
	ignoreCase := strings.Contains(e.String(), "(?i")
	var attributes []string
	for _, name := range slices.Sorted(maps.Values(dnAttributeNames)) {
		if slices.ContainsFunc(attributeNamePattern.FindAllString(e.String(), -1), func(w string) bool {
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

// maskedEquals replaces the "=" in text that looks like an attribute but is part of a value.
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

// containsLiteral reports whether the filter's expression contains prefix as literal text. prefix has the form
// "CN=key=": it ends at an "=" inside an attribute's value. If the expression contains prefix, the filter expects that
// "=" in the value, so matches must not replace it with maskedEquals.
func (f dnFilter) containsLiteral(prefix string) bool {
	return strings.Contains(f.String(), prefix) || strings.Contains(f.String(), regexp.QuoteMeta(prefix))
}
