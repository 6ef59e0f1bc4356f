// Command plugin-release packages the plugin's jar for a Spinnaker plugin repository. It writes a bundle, and adds an
// entry with the bundle's hash to the repository's plugins.json.
//
//	plugin-release -jar FILE -out DIRECTORY -index plugins.json [-url PREFIX] [-date 2026-12-01]
package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha512"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// plugin is an entry of plugins.json, as pf4j-update and kork read it (org.pf4j.update.PluginInfo,
// SpinnakerPluginInfo).
type plugin struct {
	ID          string    `json:"id"`
	Description string    `json:"description"`
	Provider    string    `json:"provider"`
	ProjectURL  string    `json:"projectUrl"`
	Releases    []release `json:"releases"`
}

type release struct {
	Version string `json:"version"`
	Date    string `json:"date"`
	// Requires names the service that loads the plugin. It accepts any version, because Clouddriver does not report its
	// own version and one jar supports all releases.
	Requires  string `json:"requires"`
	URL       string `json:"url"`
	SHA512    string `json:"sha512sum"`
	Preferred bool   `json:"preferred"`
}

func main() {
	jar := flag.String("jar", "", "path to the plugin jar")
	prefix := flag.String("url", "", "base URL of the bundle (default: the location of plugins.json)")
	out := flag.String("out", "", "output directory for the bundle")
	index := flag.String("index", "", "plugins.json file to add the release to; earlier releases are kept")
	date := flag.String("date", time.Now().UTC().Format(time.DateOnly), "release date")
	flag.Parse()
	if err := run(*jar, *prefix, *out, *index, *date); err != nil {
		fmt.Fprintln(os.Stderr, "plugin-release:", err)
		os.Exit(1)
	}
}

func run(jar, prefix, out, index, date string) error {
	if jar == "" || out == "" || index == "" {
		return errors.New("-jar, -out, and -index are required")
	}
	day, err := time.Parse(time.DateOnly, date)
	if err != nil {
		return fmt.Errorf("-date: %w", err)
	}
	content, err := os.ReadFile(jar)
	if err != nil {
		return err
	}
	manifest, err := readManifest(content)
	if err != nil {
		return fmt.Errorf("%s: %w", jar, err)
	}
	bundle, err := buildBundle(content)
	if err != nil {
		return fmt.Errorf("%s: %w", jar, err)
	}
	name := "fairlead-bridge-" + manifest["Plugin-Version"] + ".zip"
	// Spinnaker resolves a relative URL against the URL of plugins.json.
	url := name
	if prefix != "" {
		url = strings.TrimRight(prefix, "/") + "/" + name
	}
	sum := sha512.Sum512(bundle)
	plugins, err := readIndex(index)
	if err != nil {
		return err
	}
	plugins = addRelease(plugins, manifest, release{
		Version:   manifest["Plugin-Version"],
		Date:      day.Format("2006-01-02T15:04:05.000Z"),
		Requires:  "clouddriver>=0.0.0",
		URL:       url,
		SHA512:    hex.EncodeToString(sum[:]),
		Preferred: true,
	})
	list, err := json.MarshalIndent(plugins, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(out, name), bundle, 0o644),
		os.WriteFile(index, append(list, '\n'), 0o644))
}

// readManifest returns the entries of a jar's manifest.
func readManifest(jar []byte) (map[string]string, error) {
	archive, err := zip.NewReader(bytes.NewReader(jar), int64(len(jar)))
	if err != nil {
		return nil, err
	}
	content, err := fs.ReadFile(archive, "META-INF/MANIFEST.MF")
	if err != nil {
		return nil, err
	}
	entries := map[string]string{}
	// A long line continues on the next line, after a space.
	for line := range strings.Lines(strings.ReplaceAll(strings.ReplaceAll(string(content), "\r\n", "\n"), "\n ", "")) {
		if key, value, found := strings.Cut(strings.TrimSpace(line), ": "); found {
			entries[key] = value
		}
	}
	for _, key := range []string{"Plugin-Id", "Plugin-Version", "Plugin-Provider", "Plugin-Class"} {
		if entries[key] == "" {
			return nil, fmt.Errorf("not a plugin jar: the manifest has no %s", key)
		}
	}
	return entries, nil
}

// buildBundle returns a bundle that contains clouddriver.zip, which has the jar's content under classes/. A bundle can
// have one zip for each service. The output is reproducible.
func buildBundle(jar []byte) ([]byte, error) {
	archive, err := zip.NewReader(bytes.NewReader(jar), int64(len(jar)))
	if err != nil {
		return nil, err
	}
	service, err := buildZip(func(add func(string, io.Reader) error) error {
		for _, f := range archive.File {
			if strings.HasSuffix(f.Name, "/") {
				continue
			}
			content, err := f.Open()
			if err != nil {
				return err
			}
			if err := errors.Join(add("classes/"+f.Name, content), content.Close()); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return buildZip(func(add func(string, io.Reader) error) error {
		return add("clouddriver.zip", bytes.NewReader(service))
	})
}

func buildZip(fill func(add func(name string, content io.Reader) error) error) ([]byte, error) {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	err := fill(func(name string, content io.Reader) error {
		entry, err := w.CreateHeader(&zip.FileHeader{
			Name:     name,
			Method:   zip.Deflate,
			Modified: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		})
		if err != nil {
			return err
		}
		_, err = io.Copy(entry, content)
		return err
	})
	if err := errors.Join(err, w.Close()); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

func readIndex(index string) ([]plugin, error) {
	content, err := os.ReadFile(index)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // the first release
	}
	if err != nil {
		return nil, err
	}
	var plugins []plugin
	if err := json.Unmarshal(content, &plugins); err != nil {
		return nil, fmt.Errorf("%s: %w", index, err)
	}
	return plugins, nil
}

// addRelease adds r as the first and preferred release, and removes any release with the same version.
func addRelease(plugins []plugin, manifest map[string]string, r release) []plugin {
	at := slices.IndexFunc(plugins, func(p plugin) bool { return p.ID == manifest["Plugin-Id"] })
	if at < 0 {
		plugins, at = append(plugins, plugin{ID: manifest["Plugin-Id"]}), len(plugins)
	}
	p := &plugins[at]
	p.Provider, p.ProjectURL = manifest["Plugin-Provider"], manifest["Plugin-Provider"]
	p.Description = "Connects an unmodified Clouddriver to the Fairlead bridge."
	releases := []release{r}
	for _, old := range p.Releases {
		if old.Version != r.Version {
			old.Preferred = false
			releases = append(releases, old)
		}
	}
	p.Releases = releases
	return plugins
}
