package build

import (
	"context"
	"errors"
	"os"
	"path/filepath"
)

// jqueryScript downloads the files that Deck's index.html loads from code.jquery.com, to their paths on that server.
const jqueryScript = `npm pack --silent jquery@3.5.1 jquery-ui-dist@1.12.1
tar -xzOf jquery-3.5.1.tgz package/dist/jquery.min.js >jquery-3.5.1.min.js
mkdir -p ui/1.12.1
tar -xzOf jquery-ui-dist-1.12.1.tgz package/jquery-ui.min.js >ui/1.12.1/jquery-ui.min.js`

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

// JQuery returns a directory that replaces jQuery's CDN for Deck.
func (c *Cache) JQuery(ctx context.Context) (string, error) {
	key, err := Digest(nil, jqueryScript)
	if err != nil {
		return "", err
	}
	return c.Once(ctx, "jquery", key, func(path string) error {
		if err := os.MkdirAll(path, 0o755); err != nil {
			return err
		}
		if _, err := Run(ctx, path, nil, "sh", "-ec", jqueryScript); err != nil {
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
