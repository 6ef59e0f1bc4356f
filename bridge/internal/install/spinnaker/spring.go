package spinnaker

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

const (
	maxPlaceholderDepth = 8
	maxPlaceholders     = 1000
)

// SpringProperty is a value in Clouddriver's configuration.
type SpringProperty struct {
	Text string
	// Origin names the file or variable that holds the value.
	Origin string
	// Secret is set if the value comes entirely from a Kubernetes Secret. In that case, text is empty until the Secret
	// is read.
	Secret *SecretKeyRef
}

// ProfileFile is a file in Clouddriver's configuration directory.
type ProfileFile struct {
	Content []byte
	Origin  string
	// object is the name of the Secret or ConfigMap of a mounted file.
	object string
}

// SpringConfig resolves Clouddriver's settings with the precedence that Spring Boot uses.
//
// The first failed lookup sets err, so callers can read several settings and check once.
type SpringConfig struct {
	// Overrides are environment variables and system properties, which take precedence over files.
	Overrides             map[string]SpringProperty
	FileProperties        map[string]SpringProperty
	readSecretOrConfigMap SecretOrConfigMapReader
	placeholderCount      int
	Err                   error
}

// NormalizeKey returns the same key for all spellings that Spring treats as equal, such as sql.table-namespace and
// SQL_TABLENAMESPACE.
func NormalizeKey(key string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "", ".", "").Replace(key))
}

// newSpringConfig builds the configuration from profile files and environment variables. The keys of files are paths
// relative to the configuration directory.
func newSpringConfig(files map[string]ProfileFile, env map[string]SpringProperty, read SecretOrConfigMapReader) (
	*SpringConfig, error) {
	c := &SpringConfig{Overrides: map[string]SpringProperty{}, FileProperties: map[string]SpringProperty{},
		readSecretOrConfigMap: read}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		c.Overrides[NormalizeKey(name)] = env[name]
	}
	for _, name := range []string{"JAVA_TOOL_OPTIONS", "JAVA_OPTS", "CLOUDDRIVER_OPTS"} {
		for _, option := range strings.Fields(c.Get(name).Text) {
			if key, value, ok := strings.Cut(strings.Trim(option, `"'`), "="); ok && strings.HasPrefix(key, "-D") {
				c.Overrides[NormalizeKey(key[2:])] = SpringProperty{Text: value, Origin: "variable " + name}
			}
		}
	}
	if inline := c.Get("SPRING_APPLICATION_JSON"); inline.Text != "" {
		file := ProfileFile{Content: []byte(inline.Text), Origin: inline.Origin}
		if err := LoadProfile(c.Overrides, file, nil); err != nil {
			return nil, err
		}
	}
	profiles := strings.FieldsFunc(cmp.Or(c.Get("spring.profiles.active").Text, "local"),
		func(r rune) bool { return r == ',' || r == ' ' })
	for _, name := range profileOrder(slices.Sorted(maps.Keys(files)), profiles) {
		if err := LoadProfile(c.FileProperties, files[name], profiles); err != nil {
			return nil, err
		}
	}
	return c, c.Err
}

// profileOrder returns the files that Spring loads, from the lowest precedence to the highest. Files in subdirectories
// rank above spinnaker.yml, which imports them, and below clouddriver.yml. Fairlead's own subdirectory is excluded, so
// that an upgrade does not mistake generated settings for the user's settings.
func profileOrder(names, profiles []string) (ordered []string) {
	add := func(nested bool, stems ...string) {
		for _, stem := range stems {
			for _, name := range names {
				directory, file := path.Split(name)
				if (file == stem+".yml" || file == stem+".yaml") && (directory != "") == nested &&
					directory != "fairlead/" && strings.Count(directory, "/") <= 1 {
					ordered = append(ordered, name)
				}
			}
		}
	}
	add(false, "spinnaker")
	add(true, "spinnaker", "clouddriver")
	add(false, "clouddriver")
	for _, nested := range []bool{false, true} {
		for _, profile := range profiles {
			add(nested, "spinnaker-"+profile, "clouddriver-"+profile)
		}
	}
	return ordered
}

// LoadProfile adds the settings of a file's documents that are active under the given profiles.
func LoadProfile(into map[string]SpringProperty, file ProfileFile, profiles []string) error {
	documents, err := textfile.ParseYAMLDocuments(file.Origin, file.Content)
	if err != nil {
		return fmt.Errorf("cannot parse Clouddriver's configuration: %w", err)
	}
	for _, document := range documents {
		values := map[string]SpringProperty{}
		FlattenProperties(values, "", document, file.Origin)
		if condition := ActivationExpression(values); condition == "" || matchesProfiles(condition, profiles) {
			maps.Copy(into, values)
		}
	}
	return nil
}

// ActivationExpression returns the Spring profile expression under which a YAML document is active. It returns "" if
// the document is always active.
func ActivationExpression(values map[string]SpringProperty) string {
	return cmp.Or(values[NormalizeKey("spring.config.activate.on-profile")].Text,
		values[NormalizeKey("spring.profiles")].Text)
}

// matchesProfiles evaluates a profile expression such as "rw | caching" or "local & !ro".
func matchesProfiles(expression string, active []string) bool {
	alternatives := strings.FieldsFunc(expression, func(r rune) bool { return r == ',' || r == '|' })
	return slices.ContainsFunc(alternatives, func(alternative string) bool {
		for term := range strings.SplitSeq(alternative, "&") {
			name, negated := strings.CutPrefix(strings.Trim(term, " ()"), "!")
			if slices.Contains(active, name) == negated {
				return false
			}
		}
		return true
	})
}

// FlattenProperties stores each value of a YAML tree under its normalized key. A list becomes a comma-separated value.
func FlattenProperties(into map[string]SpringProperty, key string, n *yaml.Node, origin string) {
	switch n.Kind {
	case yaml.MappingNode:
		entries, _ := yamltree.MappingEntries(n, yamltree.CaseSensitive)
		for _, entry := range entries {
			FlattenProperties(into, key+NormalizeKey(entry.Key.Value), entry.Value, origin)
		}
	case yaml.SequenceNode:
		var items []string
		for _, item := range n.Content {
			items = append(items, yamltree.ResolveAlias(item).Value)
		}
		into[key] = SpringProperty{Text: strings.Join(items, ","), Origin: origin}
	default:
		if yamltree.IsNull(n) {
			into[key] = SpringProperty{Origin: origin}
		} else {
			into[key] = SpringProperty{Text: n.Value, Origin: origin}
		}
	}
}

// Get returns a setting with its placeholders resolved. The origin is empty if the setting does not exist.
func (c *SpringConfig) Get(key string) SpringProperty {
	value := c.GetWithoutReadingSecret(key)
	if value.Secret != nil {
		value.Text = c.readSecret(key, *value.Secret)
	}
	return value
}

// IgnoringErrors returns a copy of c for optional lookups. A failed lookup in the copy does not set c.err.
func (c *SpringConfig) IgnoringErrors() *SpringConfig {
	return new(*c)
}

func (c *SpringConfig) IsTrue(key string) bool { return profile.IsTrue(c.Get(key).Text) }

// GetWithoutReadingSecret is like get, but if the whole value comes from a Secret, it returns only the reference to
// that Secret.
func (c *SpringConfig) GetWithoutReadingSecret(key string) SpringProperty {
	value, _ := c.lookup(key)
	return c.expandPlaceholders(key, value, 0)
}

func (c *SpringConfig) lookup(key string) (SpringProperty, bool) {
	if value, ok := c.Overrides[NormalizeKey(key)]; ok {
		return value, true
	}
	value, ok := c.FileProperties[NormalizeKey(key)]
	return value, ok
}

// KeysWithPrefix returns the normalized keys that start with prefix, in sorted order.
func (c *SpringConfig) KeysWithPrefix(prefix string) []string {
	all := slices.AppendSeq(slices.Collect(maps.Keys(c.FileProperties)), maps.Keys(c.Overrides))
	slices.Sort(all)
	return slices.DeleteFunc(all, func(key string) bool { return !strings.HasPrefix(key, NormalizeKey(prefix)) })
}

// secretReferencePattern matches a reference to a key of a Kubernetes Secret, in the syntax of the Spinnaker operators.
var secretReferencePattern = regexp.MustCompile(`^encrypted:k8s!(?:n:([^!]+)!k:([^!]+)|k:([^!]+)!n:([^!]+))$`)

// expandPlaceholders resolves the ${NAME} and ${NAME:DEFAULT} placeholders in the value of a setting.
func (c *SpringConfig) expandPlaceholders(setting string, value SpringProperty, depth int) SpringProperty {
	if m := secretReferencePattern.FindStringSubmatch(value.Text); m != nil {
		return SpringProperty{Origin: value.Origin, Secret: &SecretKeyRef{m[1] + m[4], m[2] + m[3]}}
	}
	var text strings.Builder
	for rest := value.Text; ; {
		before, placeholder, after, found := cutPlaceholder(rest)
		text.WriteString(before)
		if !found {
			value.Text = text.String()
			return value
		}
		if c.placeholderCount++; depth >= maxPlaceholderDepth || c.placeholderCount > maxPlaceholders {
			c.recordError("%s in %s has circular placeholders", setting, value.Origin)
			return SpringProperty{}
		}
		name, fallback, hasFallback := strings.Cut(placeholder, ":")
		inner, ok := c.lookup(name)
		if !ok && !hasFallback {
			c.recordError("%s in %s refers to ${%s}, which no profile or variable defines", setting, value.Origin, name)
			return SpringProperty{}
		}
		if !ok {
			inner = SpringProperty{Text: fallback, Origin: value.Origin}
		}
		inner = c.expandPlaceholders(setting, inner, depth+1)
		if text.Len() == 0 && after == "" {
			return inner
		}
		if inner.Secret != nil {
			inner.Text = c.readSecret(setting, *inner.Secret)
		}
		text.WriteString(inner.Text)
		rest = after
	}
}

// cutPlaceholder splits text around its first placeholder, which may contain other placeholders.
func cutPlaceholder(text string) (before, placeholder, after string, found bool) {
	before, rest, _ := strings.Cut(text, "${")
	depth := 1
	for i, r := range rest {
		switch r {
		case '{':
			depth++
		case '}':
			if depth--; depth == 0 {
				return before, rest[:i], rest[i+1:], true
			}
		}
	}
	return text, "", "", false
}

func (c *SpringConfig) readSecret(setting string, ref SecretKeyRef) string {
	data, err := c.readSecretOrConfigMap(ObjectRef{SecretKind, ref.Secret})
	value, ok := data[ref.Key]
	if err != nil {
		c.Err = cmp.Or(c.Err, err)
	} else if !ok {
		c.recordError("%s refers to %s, which was not found", setting, ref)
	}
	return string(value)
}

func (c *SpringConfig) recordError(format string, args ...any) {
	c.Err = cmp.Or(c.Err, fmt.Errorf("cannot resolve Clouddriver's configuration: "+format, args...))
}
