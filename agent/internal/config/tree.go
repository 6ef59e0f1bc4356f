package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/yamltree"
	"github.com/fairlead/fairlead/proto/certfile"
)

// tree is what one file holds, checked against the known keys.
type tree struct {
	file string
	root *yaml.Node
	// problems of the file as a whole.
	problems []error
	// accountProblems are those within one account of the list.
	accountProblems map[*yaml.Node][]error
	notes           []seenKey
}

// seenKey is a key that is accepted and does nothing. account is its account's node, nil outside of accounts. warning:
// somebody may count on it.
type seenKey struct {
	path, note string
	warning    bool
	// idle: its value asks for nothing.
	idle    bool
	account *yaml.Node
}

const accountsPath = "kubernetes.accounts"

func parseTree(file string, content []byte) (*tree, error) {
	t := &tree{file: file, accountProblems: map[*yaml.Node][]error{}}
	top, err := textfile.Document(file, content)
	if err != nil || top == nil {
		return t, err
	}
	if err := yamltree.Bounded(top, maximumNodes); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	t.root = yamltree.Value(top)
	if t.root.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%s:%d: expected a mapping at the top level, got %s", file, t.root.Line, form(t.root))
	}
	t.section(t.root, keys(), "", nil)
	return t, nil
}

// maximumNodes is far more than 10,000 accounts need, aliases counted each time that they are used.
const maximumNodes = limits.ConfigurationValues

// section checks each key of a section, and rewrites keys to the spelling that the rest of the package uses. account
// is the account's node once the walk is inside of one.
func (t *tree) section(n *yaml.Node, known map[string]key, path string, account *yaml.Node) {
	seen := map[string]given{}
	var kept []*yaml.Node
	all, _ := yamltree.Keys(n, strings.ToLower)
	for _, each := range all {
		name, value := *each.Name, each.Value // a copy, because other sections may merge the same key
		canonical, k, ok := lookup(known, name.Value)
		if !ok {
			t.problem(account, &name, "", unknownKey(join(path, name.Value), name.Value, known, path))
			continue
		}
		if yamltree.IsNull(value) {
			if k.never != "" {
				t.problem(account, &name, join(path, canonical), k.never)
			}
			continue
		}
		if before, twice := seen[canonical]; twice {
			if k.note == "" && before.value != plain(value) {
				t.problem(account, &name, join(path, canonical), before.contradicts(&name))
			}
			continue
		}
		seen[canonical] = given{spelling: name.Value, line: name.Line, value: plain(value)}
		name.Value, name.Style = canonical, 0
		if t.value(value, k, join(path, canonical), account) {
			kept = append(kept, &name, value)
		}
	}
	n.Content = kept
}

// given is a key as it stood in a section first. Halyard has written some keys in two spellings (oauthScopes,
// oAuthScopes) with the same value: they contradict nothing.
type given struct {
	spelling string
	line     int
	value    string
}

func (g given) contradicts(again *yaml.Node) string {
	if g.spelling == again.Value {
		return "set twice; remove the duplicate"
	}
	return fmt.Sprintf(
		"set twice with different values, as %s (line %d) and %s; remove the duplicate",
		g.spelling,
		g.line,
		again.Value,
	)
}

// plain is what a value says, whatever its form: 'true' and true are one to most keys.
func plain(n *yaml.Node) string {
	n = yamltree.Value(n)
	if n.Kind == yaml.ScalarNode {
		return strconv.Quote(n.Value)
	}
	var inner strings.Builder
	for _, value := range n.Content {
		inner.WriteString(plain(value) + ",")
	}
	return form(n) + "(" + inner.String() + ")"
}

// value checks one key's value; false leaves it out of what is decoded.
func (t *tree) value(v *yaml.Node, k key, path string, account *yaml.Node) bool {
	if k.shape == sections && !t.filled(v, path) {
		return false
	}
	if why := coerce(v, k.shape); why != "" {
		t.problem(account, v, path, why)
		return false
	}
	if k.declined != "" {
		if !isZero(v) {
			t.notes = append(t.notes,
				seenKey{path: path, note: "ignored: " + k.declined, warning: true, account: account})
		}
		return false
	}
	if k.note != "" {
		t.notes = append(t.notes, seenKey{path: path, note: k.note, idle: isIdle(v), account: account})
	}
	switch k.shape {
	case section:
		inner := t
		if k.note != "" {
			inner = &tree{
				file:            t.file,
				accountProblems: map[*yaml.Node][]error{},
			} // the section's own note says it all
		}
		inner.section(v, k.keys, path, account)
		if inner != t {
			t.take(inner, account)
		}
	case sections:
		for _, item := range v.Content {
			owner := account
			if path == accountsPath {
				owner = item
			}
			t.section(item, k.keys, path+"[]", owner)
		}
	case text, file:
		if secrets.IsReference(v.Value) && !k.secret {
			t.problem(
				account,
				v,
				path,
				"secret references (encrypted:, encryptedFile:) are not supported in this setting; mount the secret as a file and specify its path",
			)
		}
	}
	return k.note == ""
}

// filled takes entries without any value out of a list of sections, as templates and samples leave them. false: nothing
// is left, so that the list says nothing; one that was empty from the start says that there is none.
func (t *tree) filled(v *yaml.Node, path string) bool {
	if v.Kind != yaml.SequenceNode || len(v.Content) == 0 {
		return true
	}
	kept := make([]*yaml.Node, 0, len(v.Content))
	for _, item := range v.Content {
		if !isBlank(yamltree.Value(item)) {
			kept = append(kept, item)
			continue
		}
		if path == accountsPath {
			t.notes = append(t.notes, seenKey{path: path, warning: true,
				note: fmt.Sprintf("ignoring the empty entry at %s:%d", t.file, item.Line)})
		}
	}
	v.Content = kept
	return len(kept) > 0
}

// isBlank tells an entry that says nothing: no value at all, or the three dots of a sample.
func isBlank(n *yaml.Node) bool {
	switch n.Kind {
	case yaml.MappingNode:
		for i := 1; i < len(n.Content); i += 2 {
			if inner := yamltree.Value(n.Content[i]); !isBlank(inner) {
				return false
			}
		}
		return true
	case yaml.SequenceNode:
		return !slices.ContainsFunc(n.Content, func(item *yaml.Node) bool { return !isBlank(yamltree.Value(item)) })
	default:
		return n.Value == "" || n.Value == "..." || yamltree.IsNull(n)
	}
}

func (t *tree) take(inner *tree, account *yaml.Node) {
	if account == nil {
		t.problems = append(t.problems, inner.problems...)
		return
	}
	t.accountProblems[account] = append(t.accountProblems[account], inner.accountProblems[account]...)
}

func (t *tree) problem(account, at *yaml.Node, path, text string) {
	if path != "" {
		text = path + ": " + text
	}
	err := fmt.Errorf("%s:%d: %s", t.file, at.Line, text)
	if account == nil {
		t.problems = append(t.problems, err)
		return
	}
	t.accountProblems[account] = append(t.accountProblems[account], err)
}

// lookup finds a key without regard to case.
func lookup(known map[string]key, name string) (string, key, bool) {
	if k, ok := known[name]; ok {
		return name, k, true
	}
	for n, k := range known {
		if strings.EqualFold(n, name) {
			return n, k, true
		}
	}
	return "", key{}, false
}

// coerce checks a value's shape and makes quoted numbers and booleans what they stand for. It returns what is wrong,
// or "".
func coerce(v *yaml.Node, s shape) string {
	wrong := fmt.Sprintf("expected %s, got %s", s, describe(v))
	if s == section || s == sections {
		wrong = fmt.Sprintf("expected %s, got %s", s, form(v))
	}
	switch s {
	case anything:
		return ""
	case section:
		if v.Kind != yaml.MappingNode {
			return wrong
		}
		return ""
	case sections, texts:
		return coerceList(v, s, wrong)
	}
	if v.Kind != yaml.ScalarNode {
		return wrong
	}
	switch s {
	case text:
		v.Tag = "!!str"
	case file:
		v.Tag = "!!str"
		if !secrets.IsReference(v.Value) {
			return certfile.Misplaced(v.Value)
		}
	case boolean:
		b, is := booleans[strings.ToLower(strings.TrimSpace(v.Value))]
		if !is {
			return wrong
		}
		v.Tag, v.Value, v.Style = "!!bool", strconv.FormatBool(b), 0
	case whole:
		f, err := strconv.ParseFloat(strings.TrimSpace(v.Value), 64)
		if err != nil || f != math.Trunc(f) || math.Abs(f) > 1<<53 {
			return wrong
		}
		v.Tag, v.Value, v.Style = "!!int", strconv.FormatInt(int64(f), 10), 0
	case number:
		f, err := strconv.ParseFloat(strings.TrimSpace(v.Value), 64)
		if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
			return wrong
		}
		v.Tag, v.Value, v.Style = "!!float", strconv.FormatFloat(f, 'g', -1, 64), 0
	}
	return ""
}

// booleans are those of YAML 1.1, which Halyard and Clouddriver read (SnakeYAML).
var booleans = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

func coerceList(v *yaml.Node, s shape, wrong string) string {
	if v.Kind != yaml.SequenceNode {
		return wrong
	}
	for i, item := range v.Content {
		item = yamltree.Value(item)
		v.Content[i] = item
		inner := text
		if s == sections {
			inner = section
		}
		if yamltree.IsNull(item) {
			return fmt.Sprintf("entry %d is empty", i+1)
		}
		if why := coerce(item, inner); why != "" {
			return fmt.Sprintf("entry %d: %s", i+1, why)
		}
	}
	return ""
}

// isZero tells a value that asks for nothing.
func isZero(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && (n.Value == "" || n.Value == "false" || n.Value == "0") ||
		n.Kind != yaml.ScalarNode && len(n.Content) == 0
}

// isIdle tells a value in which nothing asks for anything.
func isIdle(n *yaml.Node) bool {
	if n = yamltree.Value(n); n.Kind != yaml.MappingNode {
		return isZero(n)
	}
	for i := 1; i < len(n.Content); i += 2 {
		if !isIdle(n.Content[i]) {
			return false
		}
	}
	return true
}

// form names the form of a value and not the value: a secret may stand where its section belongs.
func form(n *yaml.Node) string {
	switch n.Kind {
	case yaml.MappingNode:
		return "a mapping"
	case yaml.SequenceNode:
		return "a list"
	default:
		return "a single value"
	}
}

// describe names a value in an error. Texts are cut: a misplaced secret should not fill the log.
func describe(n *yaml.Node) string {
	switch {
	case n.Kind != yaml.ScalarNode:
		return form(n)
	case yamltree.IsNull(n):
		return "nothing"
	}
	return strconv.Quote(truncate.Text(n.Value, 40))
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
