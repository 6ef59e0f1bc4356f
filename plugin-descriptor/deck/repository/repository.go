// Package repository packages the Deck plugin as a plugin repository, which Gate reads from a directory and serves to
// Deck. Gate combines its repositories, so other Deck plugins are not affected, and it starts even if the directory is
// missing.
package repository

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"net/url"
	"path"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/plugin-descriptor/deck"
)

const (
	// Name is the repository's key in Gate's configuration.
	Name = "fairlead-deck"
	// IndexFile lists the plugin, and BundleFile contains it.
	IndexFile  = "plugins.json"
	BundleFile = "fairlead-deck.zip"
)

// indexFormat has a fixed date, because Gate requires one and the files must be reproducible.
const indexFormat = `[{
  "id": %q,
  "description": "Shows Fairlead's rollouts and account status in Deck",
  "provider": "Fairlead",
  "releases": [{
    "version": %q,
    "date": "2026-01-01",
    "requires": "deck>=0.0.0",
    "url": %q,
    "sha512sum": "%x"
  }]
}]
`

// profileFormat pins no version, so Gate serves a replaced plugin without a restart.
const profileFormat = `spinnaker:
  extensibility:
    repositories:
      %s:
        url: %q
    deck-proxy:
      plugins:
        %s:
          enabled: true
`

// Files returns the files of a repository that serves script, by name.
func Files(script []byte) (map[string][]byte, error) {
	plugin, err := zipFile("index.js", script)
	if err != nil {
		return nil, err
	}
	bundle, err := zipFile("deck.zip", plugin)
	if err != nil {
		return nil, err
	}
	// The version depends on the script, because Gate never reloads a version and browsers cache it for 30 days.
	digest := sha256.Sum256(script)
	version := fmt.Sprintf("%s-h%x", release.Version, digest[:6])
	index := fmt.Appendf(nil, indexFormat, deck.PluginID, version, BundleFile, sha512.Sum512(bundle))
	return map[string][]byte{IndexFile: index, BundleFile: bundle}, nil
}

// GateProfile returns the YAML settings with which Gate serves the repository in directory, an absolute path.
func GateProfile(directory string) []byte {
	index := url.URL{Scheme: "file", Path: path.Join(directory, IndexFile)}
	return fmt.Appendf(nil, profileFormat, Name, index.String(), deck.PluginID)
}

// zipFile returns a ZIP archive of one file.
func zipFile(name string, content []byte) ([]byte, error) {
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	file, err := archive.Create(name)
	if err != nil {
		return nil, err
	}
	if _, err := file.Write(content); err != nil {
		return nil, err
	}
	err = archive.Close()
	return out.Bytes(), err
}
