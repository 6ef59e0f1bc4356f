package testenv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/fairlead/fairlead/plugin-descriptor/deck"
	"github.com/fairlead/fairlead/plugin-descriptor/deck/repository"
	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
)

// deckPluginTimeout covers two refreshes of Gate's plugin cache.
const deckPluginTimeout = 2 * time.Minute

// Deck describes a running Deck. In URL, the query user=NAME selects a user other than WriterUser, and plugin=off
// omits Fairlead's plugin. Both apply to one browser tab.
type Deck struct {
	URL string `json:"url"`
	Log string `json:"log"`

	// These fields are set only in the process that started the environment.
	port               int
	htmlDir, jqueryDir string
}

// addDeck locates Deck and allocates its port.
func (u *launcher) addDeck(ctx context.Context) (err error) {
	d := &Deck{Log: u.logPath("deck")}
	if d.htmlDir, err = u.cache.Deck(ctx); err != nil {
		return err
	}
	if d.jqueryDir, err = u.cache.JQuery(ctx, d.htmlDir); err != nil {
		return err
	}
	d.port, err = freePort()
	d.URL, u.env.Deck = "http://"+loopback(d.port), d
	return err
}

func (u *launcher) hasDeckPlugin() bool { return u.options.Deck && !u.options.WithoutFairlead }

// installDeckPlugin writes the plugin repository and the Gate profile that "fairlead install" creates. It returns the
// profile's path.
func (u *launcher) installDeckPlugin() (string, error) {
	dir := filepath.Join(u.file("gate"), "deck-plugin")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	files, err := repository.Files(deck.Script())
	if err != nil {
		return "", err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return "", err
		}
	}
	profile := dir + ".yml"
	return profile, os.WriteFile(profile, repository.GateProfile(dir), 0o600)
}

// startDeck starts Deck's web server, and waits until Gate serves the plugin. Gate and Fiat must be running.
func (u *launcher) startDeck(ctx context.Context) error {
	program, err := u.cache.Go(ctx, build.DeckServer())
	if err != nil {
		return err
	}
	d := u.env.Deck
	p, err := u.start(ctx, process.Spec{
		Name: "deck", Dir: u.options.Dir, Log: d.Log, Health: d.URL,
		Args: []string{program, "--listen", loopback(d.port), "--html", d.htmlDir, "--jquery", d.jqueryDir,
			"--gate", u.env.Gate.URL, "--user", WriterUser, fmt.Sprint("--fiat=", u.options.Fiat)},
	})
	if err != nil {
		return err
	}
	if err := process.Await(ctx, p, deckPluginTimeout, func(ctx context.Context) error {
		var plugins []any
		err := (&REST{URL: d.URL}).Get(ctx, "/gate/plugins/deck/plugin-manifest.json", &plugins)
		if err == nil && u.hasDeckPlugin() && len(plugins) == 0 {
			return errors.New("the plugin is not in Gate's plugin manifest; see " + u.env.Gate.Log)
		}
		return err
	}); err != nil {
		return err
	}
	u.progress.Finish("deck", "ready on %s", d.URL)
	return nil
}
