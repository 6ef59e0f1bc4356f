package diff

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/internal/truncate"
)

// maxSegmentLength limits a field name or a merge key in a path, in characters.
const maxSegmentLength = 100

// segment is one step of a path: a field of an object, or an item of a list.
type segment struct {
	// name is the name of the field, the value of the item's merge key, or the item's index.
	name   string
	isItem bool
	// mergeKey is the key that identifies the item. It is empty if the item is identified by its index.
	mergeKey string
	// isOnlyItem is true if the list has no other item.
	isOnlyItem bool
}

// selects reports whether the segment names the item at an index of a list.
func (s segment) selects(index int, item any) bool {
	if s.mergeKey == "" {
		return strconv.Itoa(index) == s.name
	}
	return keyOf(item, s.mergeKey) == s.name
}

// path locates a value in an object.
type path []segment

var plainNamePattern = regexp.MustCompile(`^[\w./:-]+$`)

// String returns the path in the form "spec.containers[app].image".
func (p path) String() string {
	var text strings.Builder
	for i, s := range p {
		name := truncate.Text(s.name, maxSegmentLength)
		switch {
		case !plainNamePattern.MatchString(name):
			text.WriteString("[" + strconv.Quote(name) + "]")
		case s.isItem || strings.ContainsAny(name, "./"):
			text.WriteString("[" + name + "]")
		case i > 0:
			text.WriteString("." + name)
		default:
			text.WriteString(name)
		}
	}
	return text.String()
}

// shortName returns the path without the prefix that a reader can infer, such as "image" for the image of a pod
// template's only container.
func (p path) shortName() string {
	for _, prefix := range [][]string{
		{"spec", "jobTemplate", "spec", "template", "spec"}, {"spec", "template", "spec"}, {"spec"}, {"metadata"},
	} {
		if len(p) > len(prefix) && p.hasPrefix(prefix...) {
			p = p[len(prefix):]
			break
		}
	}
	if len(p) > 2 && p[0].name == "containers" && p[1].isOnlyItem {
		p = p[2:]
	}
	return p.String()
}

// valueIn returns the value at the path in an object, or nil if there is none.
func (p path) valueIn(o map[string]any) any {
	var value any = o
	for _, s := range p {
		fields, _ := value.(map[string]any)
		items, _ := value.([]any)
		value = fields[s.name]
		for i, item := range items {
			if s.selects(i, item) {
				value = item
			}
		}
	}
	return value
}

func (p path) hasPrefix(names ...string) bool {
	return len(p) >= len(names) &&
		slices.EqualFunc(p[:len(names)], names, func(s segment, name string) bool { return s.name == name })
}

func (p path) is(names ...string) bool { return len(p) == len(names) && p.hasPrefix(names...) }

// hasField reports whether the path passes through a field with one of the names.
func (p path) hasField(names ...string) bool {
	return slices.ContainsFunc(p, func(s segment) bool { return !s.isItem && slices.Contains(names, s.name) })
}

// fieldFromEnd returns the name of the last field if n is 0, and of the segment before it if n is 1. It returns "" if
// that segment is a list item or does not exist.
func (p path) fieldFromEnd(n int) string {
	if n >= len(p) || p[len(p)-1-n].isItem {
		return ""
	}
	return p[len(p)-1-n].name
}
