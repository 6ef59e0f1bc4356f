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
	notes           []ignoredKey
}

// seenKey is a key that is accepted and does nothing. account is its account's node, nil outside of accounts. warning:
// somebody may count on it.
type ignoredKey struct {
	path, note string
	warning    bool
	// idle: its value asks for nothing.
	empty   bool
	account *yaml.Node
}

const accountsPath = "kubernetes.accounts"

func parseTree(file string, content []byte) (*tree, error) {
	t := &tree{file: file, accountProblems: map[*yaml.Node][]error{}}
	top, err := textfile.Document(file, content)
	if err != nil || top == nil {
		return t, err
	}
	if err := yamltree.Bounded(top, maxNodes); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	t.root = yamltree.Value(top)
	if t.root.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%s:%d: expected a mapping at the top level, got %s", file, t.root.Line, describeKind(t.root))
	}
	t.validateMapping(t.root, knownKeys(), "", nil)
	return t, nil
}

// maximumNodes is far more than 10,000 accounts need, aliases counted each time that they are used.
const maxNodes = limits.ConfigurationValues

// section checks each key of a section, and rewrites keys to the spelling that the rest of the package uses. account
// is the account's node once the walk is inside of one.
func (t *tree) validateMapping(n *yaml.Node, known map[string]keySpec, path string, account *yaml.Node) {
	seen := map[string]keyOccurrence{}
	var kept []*yaml.Node
	all, _ := yamltree.Keys(n, strings.ToLower)
	for _, entry := range all {
		name, value := *entry.Name, entry.Value // a copy, because other sections may merge the same key
		canonical, k, ok := lookupKey(known, name.Value)
		if !ok {
			t.addProblem(account, &name, "", unknownKeyMessage(joinPath(path, name.Value), name.Value, known, path))
			continue
		}
		if yamltree.IsNull(value) {
			if k.nullError != "" {
				t.addProblem(account, &name, joinPath(path, canonical), k.nullError)
			}
			continue
		}
		if first, duplicate := seen[canonical]; duplicate {
			if k.obsoleteNote == "" && first.value != canonicalValue(value) {
				t.addProblem(account, &name, joinPath(path, canonical), first.duplicateMessage(&name))
			}
			continue
		}
		seen[canonical] = keyOccurrence{spelling: name.Value, line: name.Line, value: canonicalValue(value)}
		name.Value, name.Style = canonical, 0
		if t.validateValue(value, k, joinPath(path, canonical), account) {
			kept = append(kept, &name, value)
		}
	}
	n.Content = kept
}

// given is a key as it stood in a section first. Halyard has written some keys in two spellings (oauthScopes,
// oAuthScopes) with the same value: they contradict nothing.
type keyOccurrence struct {
	spelling string
	line     int
	value    string
}

func (g keyOccurrence) duplicateMessage(second *yaml.Node) string {
	if g.spelling == second.Value {
		return "set twice; remove the duplicate"
	}
	return fmt.Sprintf(
		"set twice with different values, as %s (line %d) and %s; remove the duplicate",
		g.spelling,
		g.line,
		second.Value,
	)
}

// plain is what a value says, whatever its form: 'true' and true are one to most keys.
func canonicalValue(n *yaml.Node) string {
	n = yamltree.Value(n)
	if n.Kind == yaml.ScalarNode {
		return strconv.Quote(n.Value)
	}
	var inner strings.Builder
	for _, value := range n.Content {
		inner.WriteString(canonicalValue(value) + ",")
	}
	return describeKind(n) + "(" + inner.String() + ")"
}

// value checks one key's value; false leaves it out of what is decoded.
func (t *tree) validateValue(v *yaml.Node, k keySpec, path string, account *yaml.Node) bool {
	if k.valueType == typeMappingList && !t.removeBlankEntries(v, path) {
		return false
	}
	if problem := coerce(v, k.valueType); problem != "" {
		t.addProblem(account, v, path, problem)
		return false
	}
	if k.unsafeNote != "" {
		if !isZero(v) {
			t.notes = append(t.notes,
				ignoredKey{path: path, note: "ignored: " + k.unsafeNote, warning: true, account: account})
		}
		return false
	}
	if k.obsoleteNote != "" {
		t.notes = append(t.notes, ignoredKey{path: path, note: k.obsoleteNote, empty: isDeepZero(v), account: account})
	}
	switch k.valueType {
	case typeMapping:
		inner := t
		if k.obsoleteNote != "" {
			inner = &tree{
				file:            t.file,
				accountProblems: map[*yaml.Node][]error{},
			} // the section's own note says it all
		}
		inner.validateMapping(v, k.children, path, account)
		if inner != t {
			t.mergeProblems(inner, account)
		}
	case typeMappingList:
		for _, item := range v.Content {
			owner := account
			if path == accountsPath {
				owner = item
			}
			t.validateMapping(item, k.children, path+"[]", owner)
		}
	case typeString, typeFile:
		if secrets.IsReference(v.Value) && !k.allowsReference {
			t.addProblem(
				account,
				v,
				path,
				"secret references (encrypted:, encryptedFile:) are not supported in this setting; mount the secret as a file and specify its path",
			)
		}
	}
	return k.obsoleteNote == ""
}

// filled takes entries without any value out of a list of sections, as templates and samples leave them. false: nothing
// is left, so that the list says nothing; one that was empty from the start says that there is none.
func (t *tree) removeBlankEntries(v *yaml.Node, path string) bool {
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
			t.notes = append(t.notes, ignoredKey{path: path, warning: true,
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

func (t *tree) mergeProblems(inner *tree, account *yaml.Node) {
	if account == nil {
		t.problems = append(t.problems, inner.problems...)
		return
	}
	t.accountProblems[account] = append(t.accountProblems[account], inner.accountProblems[account]...)
}

func (t *tree) addProblem(account, node *yaml.Node, path, text string) {
	if path != "" {
		text = path + ": " + text
	}
	err := fmt.Errorf("%s:%d: %s", t.file, node.Line, text)
	if account == nil {
		t.problems = append(t.problems, err)
		return
	}
	t.accountProblems[account] = append(t.accountProblems[account], err)
}

// lookup finds a key without regard to case.
func lookupKey(known map[string]keySpec, name string) (string, keySpec, bool) {
	if k, ok := known[name]; ok {
		return name, k, true
	}
	for n, k := range known {
		if strings.EqualFold(n, name) {
			return n, k, true
		}
	}
	return "", keySpec{}, false
}

// coerce checks a value's shape and makes quoted numbers and booleans what they stand for. It returns what is wrong,
// or "".
func coerce(v *yaml.Node, s valueType) string {
	mismatch := fmt.Sprintf("expected %s, got %s", s, describeValue(v))
	if s == typeMapping || s == typeMappingList {
		mismatch = fmt.Sprintf("expected %s, got %s", s, describeKind(v))
	}
	switch s {
	case typeAny:
		return ""
	case typeMapping:
		if v.Kind != yaml.MappingNode {
			return mismatch
		}
		return ""
	case typeMappingList, typeStringList:
		return coerceList(v, s, mismatch)
	}
	if v.Kind != yaml.ScalarNode {
		return mismatch
	}
	switch s {
	case typeString:
		v.Tag = "!!str"
	case typeFile:
		v.Tag = "!!str"
		if !secrets.IsReference(v.Value) {
			return certfile.Misplaced(v.Value)
		}
	case typeBool:
		b, ok := booleans[strings.ToLower(strings.TrimSpace(v.Value))]
		if !ok {
			return mismatch
		}
		v.Tag, v.Value, v.Style = "!!bool", strconv.FormatBool(b), 0
	case typeInt:
		f, err := strconv.ParseFloat(strings.TrimSpace(v.Value), 64)
		if err != nil || f != math.Trunc(f) || math.Abs(f) > 1<<53 {
			return mismatch
		}
		v.Tag, v.Value, v.Style = "!!int", strconv.FormatInt(int64(f), 10), 0
	case typeNumber:
		f, err := strconv.ParseFloat(strings.TrimSpace(v.Value), 64)
		if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
			return mismatch
		}
		v.Tag, v.Value, v.Style = "!!float", strconv.FormatFloat(f, 'g', -1, 64), 0
	}
	return ""
}

// booleans are those of YAML 1.1, which Halyard and Clouddriver read (SnakeYAML).
var booleans = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

func coerceList(v *yaml.Node, s valueType, mismatch string) string {
	if v.Kind != yaml.SequenceNode {
		return mismatch
	}
	for i, item := range v.Content {
		item = yamltree.Value(item)
		v.Content[i] = item
		inner := typeString
		if s == typeMappingList {
			inner = typeMapping
		}
		if yamltree.IsNull(item) {
			return fmt.Sprintf("entry %d is empty", i+1)
		}
		if problem := coerce(item, inner); problem != "" {
			return fmt.Sprintf("entry %d: %s", i+1, problem)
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
func isDeepZero(n *yaml.Node) bool {
	if n = yamltree.Value(n); n.Kind != yaml.MappingNode {
		return isZero(n)
	}
	for i := 1; i < len(n.Content); i += 2 {
		if !isDeepZero(n.Content[i]) {
			return false
		}
	}
	return true
}

// form names the form of a value and not the value: a secret may stand where its section belongs.
func describeKind(n *yaml.Node) string {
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
func describeValue(n *yaml.Node) string {
	switch {
	case n.Kind != yaml.ScalarNode:
		return describeKind(n)
	case yamltree.IsNull(n):
		return "nothing"
	}
	return strconv.Quote(truncate.Text(n.Value, 40))
}

func joinPath(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
