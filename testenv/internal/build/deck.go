package build

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
)

// jqueryScript downloads jQuery $1 and jQuery UI $2 to their paths on code.jquery.com. The package of jQuery UI has the
// built file only from 1.13 on.
const jqueryScript = `tar -xzOf "$(npm pack --silent "jquery@$1")" package/dist/jquery.min.js >"jquery-$1.min.js"
mkdir -p "ui/$2"
case $2 in
1.12.*) tar -xzOf "$(npm pack --silent "jquery-ui-dist@$2")" package/jquery-ui.min.js ;;
*) tar -xzOf "$(npm pack --silent "jquery-ui@$2")" package/dist/jquery-ui.min.js ;;
esac >"ui/$2/jquery-ui.min.js"`

// jqueryPattern captures the versions of jQuery and jQuery UI in Deck's index.html.
var jqueryPattern = regexp.MustCompile(`(?s)code\.jquery\.com/jquery-([\d.]+)\.min\.js.*?/ui/([\d.]+)/jquery-ui`)

// Deck returns the directory with Deck's index.html. It looks in the same places as Service.
func (c *Cache) Deck(ctx context.Context) (string, error) {
	home, err := c.findServiceHome(ctx, "deck", func(home string) error {
		if _, err := os.Stat(filepath.Join(home, "html", "index.html")); err != nil {
			return errors.New("html/index.html not found")
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	return filepath.Abs(filepath.Join(home, "html"))
}

// JQuery returns a directory that replaces jQuery's CDN for the Deck in htmlDir. It is empty if Deck needs no CDN.
func (c *Cache) JQuery(ctx context.Context, htmlDir string) (string, error) {
	page, err := os.ReadFile(filepath.Join(htmlDir, "index.html"))
	if err != nil {
		return "", err
	}
	var versions []string
	if match := jqueryPattern.FindStringSubmatch(string(page)); match != nil {
		versions = match[1:]
	}

	key, err := Digest(nil, append([]string{jqueryScript}, versions...)...)
	if err != nil {
		return "", err
	}
	return c.Once(ctx, "jquery", key, func(path string) error {
		if err := os.MkdirAll(path, 0o755); err != nil || versions == nil {
			return err
		}
		if _, err := Run(ctx, path, nil, "sh", "-ec", jqueryScript, "sh", versions[0], versions[1]); err != nil {
			return &MissingError{Part: "deck", Text: "Deck needs jQuery, and npm did not fetch it", Cause: err}
		}
		return nil
	})
}

// DeckServer returns the web server for Deck.
func DeckServer() Program {
	return Program{
		Name:    "deck-server",
		Package: "./testenv/cmd/deck-server",
		Sources: []string{"testenv/cmd/deck-server", "go.mod"},
	}
}
