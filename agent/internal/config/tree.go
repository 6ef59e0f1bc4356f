package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/yamltree"
	"github.com/fairlead/fairlead/proto/certfile"
)

// configTree is the parsed content of one file, validated against the known keys.
type configTree struct {
	file string
	root *yaml.Node
	// problems holds the errors in settings that do not belong to an account.
	problems []error
	// accountProblems holds the errors of each account.
	accountProblems map[*yaml.Node][]error
	ignoredKeys     []ignoredKey
}

// ignoredKey is a key that is accepted but has no effect. accountNode is the account that contains the key, or nil if
// the key is outside of accounts. isWarning is set if the user may be relying on the key.
type ignoredKey struct {
	path, reason string
	isWarning    bool
	// isEmpty is set if the value contains only zero values.
	isEmpty     bool
	accountNode *yaml.Node
}

const accountsPath = "kubernetes.accounts"

func parseTree(file string, content []byte) (*configTree, error) {
	t := &configTree{file: file, accountProblems: map[*yaml.Node][]error{}}
	top, err := textfile.ParseYAMLDocument(file, content)
	if err != nil || top == nil {
		return t, err
	}
	t.root = yamltree.ResolveAlias(top)
	if t.root.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%s:%d: expected a mapping at the top level, got %s", file, t.root.Line, describeKind(t.root))
	}
	t.validateMapping(t.root, knownKeys(), "", nil)
	return t, nil
}

// validateMapping validates each key of a mapping and rewrites it to its canonical spelling. account is the enclosing
// account's node, or nil.
func (t *configTree) validateMapping(n *yaml.Node, known map[string]keySpec, path string, account *yaml.Node) {
	seen := map[string]keyOccurrence{}
	var kept []*yaml.Node
	all, _ := yamltree.MappingEntries(n, strings.ToLower)
	for _, entry := range all {
		// Copy the key's node before it is modified below, because YAML merge keys can share it with other mappings.
		name, value := *entry.Key, entry.Value
		canonical, k, ok := lookupKey(known, name.Value)
		if !ok {
			key := yamltree.KeyForMessage(name.Value)
			t.addProblem(account, &name, "", unknownKeyMessage(joinPath(path, key), key, known, path))
			continue
		}
		if yamltree.IsNull(value) {
			if k.nullErrorMessage != "" {
				t.addProblem(account, &name, joinPath(path, canonical), k.nullErrorMessage)
			}
			continue
		}
		if first, duplicate := seen[canonical]; duplicate {
			if k.obsoleteReason == "" && first.value != canonicalValue(value) {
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

// keyOccurrence is the first occurrence of a key in a mapping. A duplicate with the same value is allowed, because
// Halyard writes some keys in two spellings (oauthScopes, oAuthScopes).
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

// canonicalValue returns a comparable form of a value that ignores quoting, so 'true' equals true.
func canonicalValue(n *yaml.Node) string {
	n = yamltree.ResolveAlias(n)
	if n.Kind == yaml.ScalarNode {
		return strconv.Quote(n.Value)
	}
	var inner strings.Builder
	for _, value := range n.Content {
		inner.WriteString(canonicalValue(value) + ",")
	}
	return describeKind(n) + "(" + inner.String() + ")"
}

// validateValue validates one key's value, and reports whether the value should be decoded.
func (t *configTree) validateValue(v *yaml.Node, k keySpec, path string, account *yaml.Node) bool {
	if k.valueType == typeMappingList && !t.removeBlankEntries(v, path) {
		return false
	}
	if problem := coerceValue(v, k.valueType); problem != "" {
		t.addProblem(account, v, path, problem)
		return false
	}
	if k.unsafeKeyWarning != "" {
		if !isZero(v) {
			t.ignoredKeys = append(t.ignoredKeys,
				ignoredKey{path: path, reason: "ignored: " + k.unsafeKeyWarning, isWarning: true, accountNode: account})
		}
		return false
	}
	if k.obsoleteReason != "" {
		t.ignoredKeys = append(t.ignoredKeys, ignoredKey{path: path, reason: k.obsoleteReason, isEmpty: isDeepZero(v),
			accountNode: account})
	}
	switch k.valueType {
	case typeMapping:
		inner := t
		if k.obsoleteReason != "" {
			inner = &configTree{
				file:            t.file,
				accountProblems: map[*yaml.Node][]error{},
			} // Use a temporary tree, so that keys inside an obsolete mapping get no notes of their own.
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
	return k.obsoleteReason == ""
}

// removeBlankEntries removes the blank entries that templates and samples leave in a list of mappings. It returns false
// if all entries were blank, in which case the list counts as unset. An explicitly empty list is kept.
func (t *configTree) removeBlankEntries(v *yaml.Node, path string) bool {
	if v.Kind != yaml.SequenceNode || len(v.Content) == 0 {
		return true
	}
	kept := make([]*yaml.Node, 0, len(v.Content))
	for _, item := range v.Content {
		if !isBlank(yamltree.ResolveAlias(item)) {
			kept = append(kept, item)
			continue
		}
		if path == accountsPath {
			t.ignoredKeys = append(t.ignoredKeys, ignoredKey{path: path, isWarning: true,
				reason: fmt.Sprintf("ignoring the empty entry at %s:%d", t.file, item.Line)})
		}
	}
	v.Content = kept
	return len(kept) > 0
}

// isBlank reports whether n contains only empty values or the "..." placeholder of a sample.
func isBlank(n *yaml.Node) bool {
	switch n.Kind {
	case yaml.MappingNode:
		for i := 1; i < len(n.Content); i += 2 {
			if inner := yamltree.ResolveAlias(n.Content[i]); !isBlank(inner) {
				return false
			}
		}
		return true
	case yaml.SequenceNode:
		return !slices.ContainsFunc(n.Content, func(item *yaml.Node) bool {
			return !isBlank(yamltree.ResolveAlias(item))
		})
	default:
		return n.Value == "" || n.Value == "..." || yamltree.IsNull(n)
	}
}

func (t *configTree) mergeProblems(inner *configTree, account *yaml.Node) {
	if account == nil {
		t.problems = append(t.problems, inner.problems...)
		return
	}
	t.accountProblems[account] = append(t.accountProblems[account], inner.accountProblems[account]...)
}

func (t *configTree) addProblem(account, node *yaml.Node, path, text string) {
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

// lookupKey finds a key, ignoring case.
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

// coerceValue checks a value's type and converts quoted numbers and booleans. It returns an error message, or "" if the
// value is valid.
func coerceValue(v *yaml.Node, s valueType) string {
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
			return certfile.PathProblem(v.Value)
		}
	case typeBool:
		b, ok := yamlBooleans[strings.ToLower(strings.TrimSpace(v.Value))]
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

// yamlBooleans are the YAML 1.1 booleans, which Halyard and Clouddriver accept (SnakeYAML).
var yamlBooleans = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

func coerceList(v *yaml.Node, s valueType, mismatch string) string {
	if v.Kind != yaml.SequenceNode {
		return mismatch
	}
	for i, item := range v.Content {
		item = yamltree.ResolveAlias(item)
		v.Content[i] = item
		inner := typeString
		if s == typeMappingList {
			inner = typeMapping
		}
		if yamltree.IsNull(item) {
			return fmt.Sprintf("entry %d is empty", i+1)
		}
		if problem := coerceValue(item, inner); problem != "" {
			return fmt.Sprintf("entry %d: %s", i+1, problem)
		}
	}
	return ""
}

// isZero reports whether n is empty, false or 0.
func isZero(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && (n.Value == "" || n.Value == "false" || n.Value == "0") ||
		n.Kind != yaml.ScalarNode && len(n.Content) == 0
}

// isDeepZero reports whether n is zero, or a mapping that contains only zero values.
func isDeepZero(n *yaml.Node) bool {
	if n = yamltree.ResolveAlias(n); n.Kind != yaml.MappingNode {
		return isZero(n)
	}
	for i := 1; i < len(n.Content); i += 2 {
		if !isDeepZero(n.Content[i]) {
			return false
		}
	}
	return true
}

// describeKind describes a node without quoting its value, which could be a misplaced secret.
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

// describeValue describes a value for an error message. It truncates strings, to limit the exposure of a misplaced
// secret.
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
