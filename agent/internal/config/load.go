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

	"github.com/fairlead/fairlead/internal/yamltree"
)

// Options say where a configuration comes from.
type Options struct {
	// File is given explicitly (--config) and must exist; "": the well-known places are searched.
	File string
	// Root stands before the well-known places, also those of the pod's identity; "" but in tests.
	Root string
	// Getenv reads the environment; nil: os.Getenv.
	Getenv func(string) string
}

// wellKnown lists where a configuration is looked for, best first, without extension. The last one is where the
// Armory Scale Agent looked before it got its present name.
var defaultLocations = []string{
	"/opt/fairlead/config/fairlead-agent",
	"/opt/armory/config/fairlead-agent",
	"/opt/armory/config/armory-agent",
	"/opt/spinnaker/config/kubesvc",
}

var extensions = []string{".yml", ".yaml"}

// Load reads the configuration. Beside each file, one with "-local" before its extension is laid over it: sections are
// merged key by key, lists and values replace; so are variables (FAIRLEAD_CLOUDDRIVER_GRPC). Without any file the agent
// runs on defaults and serves no account.
//
// The error, if any, joins everything that is wrong with the file; what is wrong with single accounts is in
// Config.Refused.
func Load(o Options) (*Config, error) {
	c, missing, err := Inspect(o)
	if err != nil || missing != nil {
		return nil, errors.Join(err, missing)
	}
	return c, nil
}

// Examine is Load for people, who look at a configuration before its agent has an identity: missing says then what is
// to be added, and the configuration comes all the same.
func Inspect(o Options) (c *Config, missing, loadErr error) {
	if o.Getenv == nil {
		o.Getenv = os.Getenv
	}
	files, notes, err := findFiles(o)
	if err != nil {
		return nil, nil, err
	}
	var trees []*tree
	sum := sha256.New()
	for _, file := range files {
		content, err := os.ReadFile(file)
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
	hasAccounts := slices.ContainsFunc(trees, func(t *tree) bool {
		return yamltree.At(t.root, "kubernetes", "accounts") != nil
	})
	envTree, err := treeFromEnvironment(o.Getenv, hasAccounts)
	if err != nil {
		return nil, nil, err
	}
	if envTree != nil {
		trees = append(trees, envTree)
	}
	c, missing, err = build(trees, o)
	if err != nil {
		return nil, missing, err
	}
	c.Files, c.Fingerprint = files, hex.EncodeToString(sum.Sum(nil))
	c.Notes = append(notes, c.Notes...)
	return c, missing, nil
}

// Fingerprint is that of the Config that Load would read now.
func Fingerprint(o Options) (string, error) {
	files, _, err := findFiles(o)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		hashFile(sum, file, content)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

func hashFile(sum io.Writer, file string, content []byte) {
	_, _ = fmt.Fprintf(sum, "%q %d\n", file, len(content))
	_, _ = sum.Write(content)
}

// find returns the files to read, base first.
func findFiles(o Options) ([]string, []Note, error) {
	if o.File != "" {
		files, notes := withLocalOverride(o.File)
		return files, notes, nil
	}
	var files []string
	var notes []Note
	for _, location := range defaultLocations {
		found, err := filesAt(o.Root + location)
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

// withLocal adds to a file the local one beside it, whose extension may be the other one of YAML's: Vault's injector
// writes .yml wherever the base is .yaml.
func withLocalOverride(file string) (files []string, notes []Note) {
	files = []string{file}
	extension := filepath.Ext(file)
	candidates := []string{extension}
	if slices.Contains(extensions, extension) {
		candidates = append(candidates, extensions...)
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

// at returns the base file and the local one of a place, as far as they exist.
func filesAt(location string) ([]string, error) {
	var files []string
	for _, suffix := range []string{"", "-local"} {
		var found string
		for _, extension := range extensions {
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

// overlay lays top over bottom: sections key by key, anything else replaces.
func overlay(base, override *yaml.Node) *yaml.Node {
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
				base.Content[j+1] = overlay(base.Content[j+1], value)
				found = true
			}
		}
		if !found {
			base.Content = append(base.Content, name, value)
		}
	}
	return base
}
