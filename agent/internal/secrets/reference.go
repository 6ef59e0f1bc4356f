package secrets

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

const (
	valueReferencePrefix = "encrypted:"
	fileReferencePrefix  = "encryptedFile:"
)

// These constants are the names of the secret engines, as in "encrypted:vault!...".
const (
	EngineVault          = "vault"
	EngineKubernetes     = "k8s"
	EngineS3             = "s3"
	EngineGCS            = "gcs"
	EngineSecretsManager = "secrets-manager"
)

// engineParameters lists the parameters of each engine.
var engineParameters = map[string][]parameterSpec{
	EngineVault: {{"e", "mount path of the secrets engine", true}, {"p", "secret path", true},
		{"k", "key in the secret", true}, {"b", "true if the value is base64-encoded", false}},
	EngineKubernetes: {{"n", "Secret name", true}, {"k", "key in the Secret", true},
		{"ns", "namespace, if different from the agent's", false}},
	EngineS3: {{"r", "region", true}, {"b", "bucket", true}, {"f", "object name", true},
		{"k", "key in the YAML content", false}},
	EngineGCS: {{"b", "bucket", true}, {"f", "object name", true}, {"k", "key in the YAML content", false}},
	EngineSecretsManager: {{"r", "region", true}, {"s", "secret name", true},
		{"k", "key in the JSON content", false}},
}

type parameterSpec struct {
	name, description string
	required          bool
}

// Reference identifies a secret. It does not contain the secret, so it is safe to log.
type Reference struct {
	// Engine is one of the Engine constants.
	Engine string
	// File is true if the reference starts with "encryptedFile:" instead of "encrypted:". Both forms are read in the
	// same way.
	File bool

	parameters map[string]string
}

// IsReference reports whether value has the prefix of a reference. The reference may still be invalid.
func IsReference(value string) bool {
	value = strings.TrimSpace(value)
	return strings.HasPrefix(value, valueReferencePrefix) || strings.HasPrefix(value, fileReferencePrefix)
}

// Parse parses a reference. Its parameters may be in any order.
func Parse(value string) (Reference, error) {
	value = strings.TrimSpace(value)
	text, file := strings.CutPrefix(value, fileReferencePrefix)
	if !file {
		var ok bool
		if text, ok = strings.CutPrefix(value, valueReferencePrefix); !ok {
			return Reference{}, fmt.Errorf("%q is not a secret reference; a reference starts with %s or %s", value,
				valueReferencePrefix, fileReferencePrefix)
		}
	}
	parts := strings.Split(text, "!")
	r := Reference{Engine: strings.TrimSpace(parts[0]), File: file, parameters: map[string]string{}}
	params, ok := engineParameters[r.Engine]
	if !ok {
		return Reference{}, fmt.Errorf("unknown secret engine %q; supported engines are %s", r.Engine,
			strings.Join(slices.Sorted(maps.Keys(engineParameters)), ", "))
	}
	for _, part := range parts[1:] {
		if strings.TrimSpace(part) == "" {
			continue // Armory accepts a trailing or repeated separator.
		}
		name, content, ok := strings.Cut(part, ":")
		if !ok {
			return Reference{}, fmt.Errorf("secret reference to %s: invalid parameter %q: must have the form NAME:VALUE", r.Engine, part)
		}
		name = strings.TrimSpace(name)
		if r.Engine == EngineVault && name == "n" {
			// Accept n as an alias for the path parameter p, because one of the Armory Scale Agent's samples uses it.
			name = "p"
		}
		if !slices.ContainsFunc(params, func(p parameterSpec) bool { return p.name == name }) {
			return Reference{}, fmt.Errorf("secret reference to %s: unknown parameter %q; valid parameters are %s", r.Engine,
				name, describeParameters(params))
		}
		if _, duplicate := r.parameters[name]; duplicate {
			return Reference{}, fmt.Errorf("secret reference to %s: duplicate parameter %q", r.Engine, name)
		}
		r.parameters[name] = strings.TrimSpace(content)
	}
	for _, p := range params {
		if p.required && r.parameters[p.name] == "" {
			return Reference{}, fmt.Errorf("secret reference to %s: parameter %q (%s) is missing", r.Engine, p.name,
				p.description)
		}
	}
	if b := r.parameters["b"]; r.Engine == EngineVault && b != "" {
		if _, err := strconv.ParseBool(b); err != nil {
			return Reference{}, fmt.Errorf("secret reference to %s: parameter b must be true or false, got %q", r.Engine, b)
		}
	}
	return r, nil
}

func describeParameters(params []parameterSpec) string {
	var list []string
	for _, p := range params {
		list = append(list, p.name+" ("+p.description+")")
	}
	return strings.Join(list, ", ")
}

// param returns the value of a parameter, or "" if it is not set.
func (r Reference) param(name string) string { return r.parameters[name] }

// String returns the reference with its parameters in canonical order.
func (r Reference) String() string {
	var b strings.Builder
	if r.File {
		b.WriteString(fileReferencePrefix)
	} else {
		b.WriteString(valueReferencePrefix)
	}
	b.WriteString(r.Engine)
	for _, p := range engineParameters[r.Engine] {
		if v := r.parameters[p.name]; v != "" {
			b.WriteString("!" + p.name + ":" + v)
		}
	}
	return b.String()
}
