package config

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// Options locate a configuration.
type Options struct {
	// File is the path from --config, and must exist. If it is empty, the default locations are searched.
	File string
	// Root is a directory that is prepended to the default paths of the configuration, the token and the CA pin. Only
	// tests set it.
	Root string
	// Getenv reads the environment. The default is os.Getenv, in which case misspelled variables are reported.
	Getenv func(string) string
}

// defaultLocations lists the configuration paths in order of precedence, without an extension. The last path uses
// kubesvc, the original name of the Armory Scale Agent.
var defaultLocations = []string{
	"/opt/fairlead/config/fairlead-agent",
	"/opt/armory/config/fairlead-agent",
	"/opt/armory/config/armory-agent",
	"/opt/spinnaker/config/kubesvc",
}

var yamlExtensions = []string{".yml", ".yaml"}

// Load loads the configuration. The base file is overridden by a file with "-local" before its extension, and then by
// environment variables such as FAIRLEAD_CLOUDDRIVER_GRPC. Mappings are merged key by key, while lists and scalars are
// replaced. Without any file, the agent uses the defaults and serves no accounts.
//
// The returned error joins all errors in the file. Errors in individual accounts are in Config.Refused.
func Load(o Options) (*Config, error) {
	c, missing, err := Inspect(o)
	if err == nil && missing == nil {
		return c, nil
	}

	problems := []error{err, missing}
	for _, note := range variableNotes(o) { // A misspelled variable can be the reason that a setting is missing.
		problems = append(problems, fmt.Errorf("%s: %s", note.Key, note.Text))
	}
	return nil, errors.Join(problems...)
}

// variableNotes returns the warnings about the process's variables, unless the options replace them.
func variableNotes(o Options) []Note {
	if o.Getenv != nil {
		return nil
	}
	return findMisspelledVariables(os.Environ())
}

// Inspect is like Load, but returns the configuration even if the agent has no credentials for the bridge yet. In that
// case, the second result is an error that explains which settings to add.
func Inspect(o Options) (c *Config, missing, loadErr error) {
	misspelled := variableNotes(o)
	if o.Getenv == nil {
		o.Getenv = os.Getenv
	}
	files, notes, err := findFiles(o)
	if err != nil {
		return nil, nil, err
	}
	var trees []*configTree
	sum := sha256.New()
	for _, file := range files {
		content, err := textfile.ReadBytes(file)
		if err != nil {
			return nil, nil, fmt.Errorf("%w; specify the agent configuration with --config", err)
		}
		hashFile(sum, file, content)
		t, err := parseTree(file, content)
		if err != nil {
			return nil, nil, err
		}
		trees = append(trees, t)
	}
	hasAccounts := slices.ContainsFunc(trees, func(t *configTree) bool {
		return yamltree.Lookup(t.root, "kubernetes", "accounts") != nil
	})
	envTree, err := treeFromEnvironment(o.Getenv, hasAccounts)
	if err != nil {
		return nil, nil, err
	}
	if envTree != nil {
		trees = append(trees, envTree)
	}
	hashPinFile(sum, o)
	c, missing, err = build(trees, o)
	if err != nil {
		return nil, missing, err
	}
	c.Files, c.Fingerprint = files, hex.EncodeToString(sum.Sum(nil))
	c.Notes = slices.Concat(notes, misspelled, c.Notes)
	return c, missing, nil
}

// Fingerprint returns the fingerprint of the configuration that Load would read.
func Fingerprint(o Options) (string, error) {
	files, _, err := findFiles(o)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	for _, file := range files {
		content, err := textfile.ReadBytes(file)
		if err != nil {
			return "", err
		}
		hashFile(sum, file, content)
	}
	hashPinFile(sum, o)
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// hashPinFile adds the mounted CA pin to a fingerprint, so that the agent reloads it. The file is optional.
func hashPinFile(sum io.Writer, o Options) {
	file := o.Root + filepath.Join(identityDir, pinFileName)
	if content, err := textfile.ReadBytes(file); err == nil {
		hashFile(sum, file, content)
	}
}

func hashFile(sum io.Writer, file string, content []byte) {
	_, _ = fmt.Fprintf(sum, "%q %d\n", file, len(content))
	_, _ = sum.Write(content)
}

// findFiles returns the files to read, base file first.
func findFiles(o Options) ([]string, []Note, error) {
	if o.File != "" {
		files, notes := withLocalOverride(o.File)
		return files, notes, nil
	}
	var files []string
	var notes []Note
	for _, location := range defaultLocations {
		found, err := findFilesAt(o.Root + location)
		switch {
		case err != nil:
			return nil, nil, err
		case len(found) == 0:
		case files == nil:
			files = found
		default:
			notes = append(notes, Note{
				Key:     found[0],
				Text:    "ignored because " + files[0] + " takes precedence; remove one of the files",
				Warning: true,
			})
		}
	}
	if files == nil {
		notes = append(notes, Note{
			Key: "configuration",
			Text: "no configuration file found at " + strings.Join(defaultLocations, ".yml, ") +
				".yml; using the defaults, with no accounts",
			Warning: true,
		})
	}
	return files, notes, nil
}

// withLocalOverride returns file and its local override, if any. The override may have either YAML extension, because
// the Vault injector writes .yml even if the base file is .yaml.
func withLocalOverride(file string) (files []string, notes []Note) {
	files = []string{file}
	extension := filepath.Ext(file)
	candidates := []string{extension}
	if slices.Contains(yamlExtensions, extension) {
		candidates = append(candidates, yamlExtensions...)
	}
	for _, other := range slices.Compact(candidates) {
		local := strings.TrimSuffix(file, extension) + "-local" + other
		if _, err := os.Stat(local); err != nil || slices.Contains(files, local) {
			continue
		}
		if len(files) == 2 {
			notes = append(notes, Note{
				Key:     local,
				Text:    "ignored because " + files[1] + " takes precedence; remove one of the files",
				Warning: true,
			})
			continue
		}
		files = append(files, local)
	}
	return files, notes
}

// findFilesAt returns the base file and the local override at a location, if they exist.
func findFilesAt(location string) ([]string, error) {
	var files []string
	for _, suffix := range []string{"", "-local"} {
		var found string
		for _, extension := range yamlExtensions {
			file := location + suffix + extension
			switch _, err := os.Stat(file); {
			case errors.Is(err, fs.ErrNotExist):
			case err != nil:
				return nil, fmt.Errorf("cannot find the agent configuration: %w", err)
			case found != "":
				return nil, fmt.Errorf("both %s and %s exist; remove one of the files", found, file)
			default:
				found = file
			}
		}
		if found != "" {
			files = append(files, found)
		}
	}
	return files, nil
}

// mergeNodes merges override into base. Mappings are merged key by key, and other values are replaced.
func mergeNodes(base, override *yaml.Node) *yaml.Node {
	if base == nil || override == nil {
		if override == nil {
			return base
		}
		return override
	}
	if base.Kind != yaml.MappingNode || override.Kind != yaml.MappingNode {
		return override
	}
	for i := 0; i+1 < len(override.Content); i += 2 {
		name, value, found := override.Content[i], override.Content[i+1], false
		for j := 0; j+1 < len(base.Content); j += 2 {
			if base.Content[j].Value == name.Value {
				base.Content[j+1] = mergeNodes(base.Content[j+1], value)
				found = true
			}
		}
		if !found {
			base.Content = append(base.Content, name, value)
		}
	}
	return base
}
