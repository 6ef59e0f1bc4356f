package install

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/profile"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

const (
	maxPlaceholderDepth = 8
	maxPlaceholders     = 1000
	maxYAMLValues       = 1_000_000
)

// springProperty is a value in Clouddriver's configuration.
type springProperty struct {
	text string
	// origin names the file or variable that holds the value.
	origin string
	// secret is set if the value comes entirely from a Kubernetes Secret. In that case, text is empty until the Secret
	// is read.
	secret *secretKeyRef
}

// profileFile is a file in Clouddriver's configuration directory.
type profileFile struct {
	content []byte
	origin  string
}

// springConfig resolves Clouddriver's settings with the precedence that Spring Boot uses.
//
// The first failed lookup sets err, so callers can read several settings and check once.
type springConfig struct {
	// overrides are environment variables and system properties, which take precedence over files.
	overrides             map[string]springProperty
	fileProperties        map[string]springProperty
	readSecretOrConfigMap secretOrConfigMapReader
	placeholderCount      int
	err                   error
}

// normalizeKey returns the same key for all spellings that Spring treats as equal, such as sql.table-namespace and
// SQL_TABLENAMESPACE.
func normalizeKey(key string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "", ".", "").Replace(key))
}

// newSpringConfig builds the configuration from profile files and environment variables. The keys of files are paths
// relative to the configuration directory.
func newSpringConfig(files map[string]profileFile, env map[string]springProperty, read secretOrConfigMapReader) (
	*springConfig, error) {
	c := &springConfig{overrides: map[string]springProperty{}, fileProperties: map[string]springProperty{},
		readSecretOrConfigMap: read}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		c.overrides[normalizeKey(name)] = env[name]
	}
	for _, name := range []string{"JAVA_TOOL_OPTIONS", "JAVA_OPTS", "CLOUDDRIVER_OPTS"} {
		for _, option := range strings.Fields(c.get(name).text) {
			if key, value, ok := strings.Cut(strings.Trim(option, `"'`), "="); ok && strings.HasPrefix(key, "-D") {
				c.overrides[normalizeKey(key[2:])] = springProperty{text: value, origin: "variable " + name}
			}
		}
	}
	if inline := c.get("SPRING_APPLICATION_JSON"); inline.text != "" {
		if err := loadProfile(c.overrides, profileFile{[]byte(inline.text), inline.origin}, nil); err != nil {
			return nil, err
		}
	}
	profiles := strings.FieldsFunc(cmp.Or(c.get("spring.profiles.active").text, "local"),
		func(r rune) bool { return r == ',' || r == ' ' })
	for _, name := range profileOrder(slices.Sorted(maps.Keys(files)), profiles) {
		if err := loadProfile(c.fileProperties, files[name], profiles); err != nil {
			return nil, err
		}
	}
	return c, c.err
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

func loadProfile(into map[string]springProperty, file profileFile, profiles []string) error {
	documents, err := textfile.ParseYAMLDocuments(file.origin, file.content)
	if err != nil {
		return fmt.Errorf("cannot parse Clouddriver's configuration: %w", err)
	}
	for _, document := range documents {
		if err := yamltree.CheckAliases(document, maxYAMLValues); err != nil {
			return fmt.Errorf("cannot parse Clouddriver's configuration: %s: %w", file.origin, err)
		}
		values := map[string]springProperty{}
		flattenProperties(values, "", document, file.origin)
		if condition := activationExpression(values); condition == "" || matchesProfiles(condition, profiles) {
			maps.Copy(into, values)
		}
	}
	return nil
}

// activationExpression returns the Spring profile expression under which a YAML document is active. It returns "" if
// the document is always active.
func activationExpression(values map[string]springProperty) string {
	return cmp.Or(values[normalizeKey("spring.config.activate.on-profile")].text,
		values[normalizeKey("spring.profiles")].text)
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

// flattenProperties stores each value of a YAML tree under its normalized key. A list becomes a comma-separated value.
func flattenProperties(into map[string]springProperty, key string, n *yaml.Node, origin string) {
	switch n.Kind {
	case yaml.MappingNode:
		entries, _ := yamltree.MappingEntries(n, yamltree.CaseSensitive)
		for _, entry := range entries {
			flattenProperties(into, key+normalizeKey(entry.Key.Value), entry.Value, origin)
		}
	case yaml.SequenceNode:
		var items []string
		for _, item := range n.Content {
			items = append(items, yamltree.ResolveAlias(item).Value)
		}
		into[key] = springProperty{text: strings.Join(items, ","), origin: origin}
	default:
		if yamltree.IsNull(n) {
			into[key] = springProperty{origin: origin}
		} else {
			into[key] = springProperty{text: n.Value, origin: origin}
		}
	}
}

// get returns a setting with its placeholders resolved. The origin is empty if the setting does not exist.
func (c *springConfig) get(key string) springProperty {
	value := c.getWithoutReadingSecret(key)
	if value.secret != nil {
		value.text = c.readSecret(key, *value.secret)
	}
	return value
}

// ignoringErrors returns a copy of c for optional lookups. A failed lookup in the copy does not set c.err.
func (c *springConfig) ignoringErrors() *springConfig {
	copied := *c
	return &copied
}

func (c *springConfig) isTrue(key string) bool { return profile.IsTrue(c.get(key).text) }

// getWithoutReadingSecret is like get, but if the whole value comes from a Secret, it returns only the reference to
// that Secret.
func (c *springConfig) getWithoutReadingSecret(key string) springProperty {
	value, _ := c.lookup(key)
	return c.expandPlaceholders(key, value, 0)
}

func (c *springConfig) lookup(key string) (springProperty, bool) {
	if value, ok := c.overrides[normalizeKey(key)]; ok {
		return value, true
	}
	value, ok := c.fileProperties[normalizeKey(key)]
	return value, ok
}

// keysWithPrefix returns the normalized keys that start with prefix, in sorted order.
func (c *springConfig) keysWithPrefix(prefix string) []string {
	all := slices.AppendSeq(slices.Collect(maps.Keys(c.fileProperties)), maps.Keys(c.overrides))
	slices.Sort(all)
	return slices.DeleteFunc(all, func(key string) bool { return !strings.HasPrefix(key, normalizeKey(prefix)) })
}

// secretReferencePattern matches a reference to a key of a Kubernetes Secret, in the syntax of the Spinnaker operators.
var secretReferencePattern = regexp.MustCompile(`^encrypted:k8s!(?:n:([^!]+)!k:([^!]+)|k:([^!]+)!n:([^!]+))$`)

// expandPlaceholders resolves the ${NAME} and ${NAME:DEFAULT} placeholders in the value of a setting.
func (c *springConfig) expandPlaceholders(setting string, value springProperty, depth int) springProperty {
	if m := secretReferencePattern.FindStringSubmatch(value.text); m != nil {
		return springProperty{origin: value.origin, secret: &secretKeyRef{m[1] + m[4], m[2] + m[3]}}
	}
	var text strings.Builder
	for rest := value.text; ; {
		before, placeholder, after, found := cutPlaceholder(rest)
		text.WriteString(before)
		if !found {
			value.text = text.String()
			return value
		}
		if c.placeholderCount++; depth >= maxPlaceholderDepth || c.placeholderCount > maxPlaceholders {
			c.recordError("%s in %s has circular placeholders", setting, value.origin)
			return springProperty{}
		}
		name, fallback, hasFallback := strings.Cut(placeholder, ":")
		inner, ok := c.lookup(name)
		if !ok && !hasFallback {
			c.recordError("%s in %s refers to ${%s}, which no profile or variable defines", setting, value.origin, name)
			return springProperty{}
		}
		if !ok {
			inner = springProperty{text: fallback, origin: value.origin}
		}
		inner = c.expandPlaceholders(setting, inner, depth+1)
		if text.Len() == 0 && after == "" {
			return inner
		}
		if inner.secret != nil {
			inner.text = c.readSecret(setting, *inner.secret)
		}
		text.WriteString(inner.text)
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

func (c *springConfig) readSecret(setting string, ref secretKeyRef) string {
	data, err := c.readSecretOrConfigMap(objectRef{secretKind, ref.secret})
	value, ok := data[ref.key]
	if err != nil {
		c.err = cmp.Or(c.err, err)
	} else if !ok {
		c.recordError("%s refers to %s, which was not found", setting, ref)
	}
	return string(value)
}

func (c *springConfig) recordError(format string, args ...any) {
	c.err = cmp.Or(c.err, fmt.Errorf("cannot resolve Clouddriver's configuration: "+format, args...))
}
