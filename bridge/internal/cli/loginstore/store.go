// Package loginstore keeps the credentials of "fairlead login" in a file.
//
// Invariants:
//   - A login belongs to one bridge URL, and to the provider and client that issued it.
//   - Only the user can read the file. It is replaced atomically, so readers need no lock.
//   - Every change, including a refresh, holds a lock across processes, so a refresh token is sent only once.
package loginstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
)

const (
	// lockTimeout is longer than another command's refresh can take.
	lockTimeout    = 45 * time.Second
	lockRetryDelay = 25 * time.Millisecond
	// maxRenameAttempts applies to Windows, which cannot replace a file while another command reads it.
	maxRenameAttempts = 40
)

// Login holds the credentials for one bridge, and how to verify its certificate.
type Login struct {
	sso.Tokens

	// Bridge is the result of NormalizeURL.
	Bridge       string `json:"bridge"`
	CAPin        string `json:"pin,omitempty"`
	CAFile       string `json:"caFile,omitempty"`
	Issuer       string `json:"issuer"`
	ClientID     string `json:"clientId"`
	IssuerCAFile string `json:"issuerCaFile,omitempty"`
	// PublicSecret and RuleClaims come from the bridge's sso.Settings.
	PublicSecret string   `json:"publicSecret,omitempty"`
	RuleClaims   []string `json:"ruleClaims,omitempty"`
}

// Client returns the client of the login's provider.
func (l *Login) Client(scopes ...string) (*sso.Client, error) {
	return sso.New(sso.Options{Issuer: l.Issuer, ClientID: l.ClientID, CAFile: l.IssuerCAFile, Scopes: scopes,
		PublicSecret: l.PublicSecret, RuleClaims: l.RuleClaims})
}

// content is the format of the file.
type content struct {
	// Current is the bridge of the last login.
	Current string            `json:"current,omitempty"`
	Logins  map[string]*Login `json:"logins"`
}

// Store is the file with the logins.
type Store struct {
	// path is empty if the user has no configuration directory.
	path string
}

// Default returns the store in FAIRLEAD_CONFIG_DIR, or in the user's configuration directory.
func Default(getenv func(string) string) Store {
	dir := getenv("FAIRLEAD_CONFIG_DIR")
	if dir == "" {
		parent, err := os.UserConfigDir()
		if err != nil {
			return Store{}
		}
		dir = filepath.Join(parent, "fairlead")
	}
	return Store{filepath.Join(dir, "logins.json")}
}

// NormalizeURL returns the form of a bridge's URL under which its login is stored, or "" if the URL is invalid.
func NormalizeURL(text string) string {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https" {
		return ""
	}
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
	return u.Scheme + "://" + strings.TrimSuffix(strings.ToLower(u.Host), defaultPort) +
		strings.TrimRight(u.EscapedPath(), "/")
}

// Find returns the login for a bridge, or the last login if bridge is empty. It returns nil if there is none.
func (s Store) Find(bridge string) (*Login, error) {
	c, err := s.read()
	bridge = cmp.Or(bridge, c.Current)
	return c.Logins[NormalizeURL(bridge)], err
}

// Validate returns an error if the store cannot be changed.
func (s Store) Validate(ctx context.Context) error {
	return s.update(ctx, func(*content) (bool, error) { return false, nil })
}

// Save stores a login and makes it the current one.
func (s Store) Save(ctx context.Context, login *Login) error {
	return s.update(ctx, func(c *content) (bool, error) {
		c.Logins[login.Bridge], c.Current = login, login.Bridge
		return true, nil
	})
}

// Delete removes the login for a bridge and returns it, or nil if there was none. No other login becomes the current
// one, because commands would then silently change another installation.
func (s Store) Delete(ctx context.Context, bridge string) (deleted *Login, err error) {
	err = s.update(ctx, func(c *content) (bool, error) {
		deleted = c.Logins[bridge]
		delete(c.Logins, bridge)
		if c.Current == bridge {
			c.Current = ""
		}
		return true, nil
	})
	return deleted, err
}

func (s Store) read() (content, error) {
	var c content
	text, err := os.ReadFile(s.path)
	// A user who cannot even see the file has no logins, for example in a container whose HOME belongs to root.
	if _, statErr := os.Stat(s.path); err != nil && (errors.Is(err, fs.ErrNotExist) || statErr != nil) {
		text, err = []byte("{}"), nil
	}
	if err != nil {
		return content{}, fmt.Errorf("cannot read your logins: %w", err)
	}
	// The decoder's error is omitted, because it can quote a token.
	if json.Unmarshal(text, &c) != nil {
		return content{}, fmt.Errorf(`cannot read your logins: %s is damaged; delete it and run "fairlead login"`, s.path)
	}
	if c.Logins == nil {
		c.Logins = map[string]*Login{}
	}
	return c, nil
}

// update calls change under the lock, and writes the file if change reports that it has changed the content.
func (s Store) update(ctx context.Context, change func(*content) (bool, error)) error {
	if s.path == "" {
		return errors.New("cannot store your login: no home directory is set; set FAIRLEAD_CONFIG_DIR")
	}
	if err := os.MkdirAll(filepath.Dir(s.path), 0o700); err != nil {
		return writeError(err)
	}
	lock := flock.New(s.path + ".lock")
	lockCtx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	if _, err := lock.TryLockContext(lockCtx, lockRetryDelay); errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("cannot update your login: another fairlead command holds %s; stop it or retry", lock.Path())
	} else if err != nil {
		return writeError(err)
	}
	defer lock.Close()
	c, err := s.read()
	if err != nil {
		return err
	}
	if isChanged, err := change(&c); err != nil || !isChanged {
		return err
	}
	if err := s.write(c); err != nil {
		return writeError(err)
	}
	return nil
}

func writeError(err error) error {
	return fmt.Errorf("cannot store your login: %w; set FAIRLEAD_CONFIG_DIR to a writable directory", err)
}

func (s Store) write(c content) error {
	text, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	temporary, err := os.CreateTemp(filepath.Dir(s.path), ".logins-*") // The mode is 0600.
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(temporary.Name()) }()
	_, err = temporary.Write(append(text, '\n'))
	if err := errors.Join(err, temporary.Sync(), temporary.Close()); err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		if err = os.Rename(temporary.Name(), s.path); err == nil || runtime.GOOS != "windows" ||
			attempt == maxRenameAttempts {
			return err
		}
		time.Sleep(lockRetryDelay)
	}
}
