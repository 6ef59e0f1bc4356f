package testenv

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"
)

// These are the initial users of an environment with Fiat.
const (
	AdminUser     = "admin"     // has AdminRole
	WriterUser    = "writer"    // has DevRole and OpsRole
	DeveloperUser = "developer" // has DevRole
	ReaderUser    = "reader"    // has ViewersRole
	OutsiderUser  = "outsider"  // has GuestsRole
)

// These are the roles of the initial users. AdminRole makes a user a Fiat administrator and an account manager. No
// account names GuestsRole.
const (
	AdminRole   = "admin"
	DevRole     = "dev"
	OpsRole     = "ops"
	ViewersRole = "viewers"
	GuestsRole  = "guests"
)

// Permissions lists the roles that can use an account. The zero value leaves the account unrestricted.
type Permissions struct {
	Read  []string `json:"READ,omitempty" yaml:"READ,omitempty"`
	Write []string `json:"WRITE,omitempty" yaml:"WRITE,omitempty"`
}

// DefaultPermissions returns the permissions of the accounts in an environment with Fiat.
func DefaultPermissions() Permissions {
	return Permissions{Read: []string{DevRole, OpsRole, ViewersRole}, Write: []string{DevRole, OpsRole}}
}

// applyTo replaces the permissions in an account's settings, and returns the settings.
func (p Permissions) applyTo(account map[string]any) map[string]any {
	delete(account, "permissions")
	if len(p.Read)+len(p.Write) > 0 {
		account["permissions"] = p
	}
	return account
}

func (o *Options) accountPermissions(account string) Permissions {
	if permissions, ok := o.Permissions[account]; ok || !o.Fiat {
		return permissions
	}
	return DefaultPermissions()
}

// startFiat starts Fiat and logs the users in. Clouddriver and Front50 must be running. Cache and sync intervals keep
// their defaults, because tests depend on them.
func (u *launcher) startFiat(ctx context.Context) error {
	e := u.env
	e.Users = map[string][]string{
		AdminUser: {AdminRole}, WriterUser: {DevRole, OpsRole}, DeveloperUser: {DevRole}, ReaderUser: {ViewersRole},
		OutsiderUser: {GuestsRole},
	}
	if err := e.writeRoles(); err != nil {
		return err
	}
	if err := u.startService(ctx, e.Fiat, map[string]any{
		"redis": map[string]any{"connection": u.redisURL},
		"services": map[string]any{
			"clouddriver": map[string]any{"baseUrl": e.Clouddriver.URL},
			"front50":     e.Front50.endpoint(),
			"igor":        disabledEndpoint(),
		},
		"auth.group-membership": map[string]any{"service": "file", "file.path": e.rolesFile()},
		"fiat": map[string]any{
			"admin.roles": []string{AdminRole}, "account.manager.roles": []string{AdminRole},
		},
		// The defaults are as short as 50 ms, and Fiat exits if its first read times out on a busy machine.
		"fiat.redis.repository": map[string]any{
			"checkLastModifiedTimeout": "10s", "getPermissionTimeout": "10s", "getUserResourceTimeout": "10s",
		},
	}); err != nil {
		return err
	}
	for user := range e.Users {
		if err := e.logIn(ctx, user); err != nil {
			return err
		}
	}
	// Only a sync grants access to unrestricted accounts, and the first periodic one can be 30 seconds away.
	return (&REST{URL: e.Fiat.URL}).Do(ctx, http.MethodPost, "/roles/sync", []string{}, nil)
}

// SetUser adds a user or replaces the user's roles, and logs the user in to Fiat. The name must be in lowercase. Other
// services can use an existing user's cached permissions for another 20 seconds.
func (e *Env) SetUser(ctx context.Context, name string, roles ...string) error {
	if e.Fiat == nil {
		return fmt.Errorf("cannot set user %q: the environment has no Fiat; set Options.Fiat", name)
	}
	if err := e.update(ctx, func(env *Env) { env.Users[name] = roles }); err != nil {
		return err
	}
	if err := e.writeRoles(); err != nil {
		return err
	}
	return e.logIn(ctx, name)
}

// logIn makes Fiat resolve and store a user's permissions, as Gate does. Fiat syncs only users who have logged in.
func (e *Env) logIn(ctx context.Context, user string) error {
	return e.Fiat.REST(user).Do(ctx, http.MethodPost, "/roles/"+url.PathEscape(user), nil, nil)
}

func (e *Env) rolesFile() string { return filepath.Join(e.dir, "fiat", "roles.yml") }

// writeRoles replaces the roles file atomically, because Fiat reads it at each login and sync.
func (e *Env) writeRoles() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	var users []any
	for user, names := range e.Users {
		var roles []any
		for _, name := range names {
			roles = append(roles, map[string]any{"name": name})
		}
		users = append(users, map[string]any{"username": user, "roles": roles})
	}
	content, err := yaml.Marshal(map[string]any{"users": users})
	if err != nil {
		return err
	}
	path := e.rolesFile()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(path+".part", content, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".part", path)
}
