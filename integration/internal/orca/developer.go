package orca

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/fairlead/fairlead/testenv"
)

// NewClient returns a client that calls an environment's Orca as testenv.DeveloperUser.
func NewClient(env *testenv.Env) *Client {
	return &Client{REST: *env.Orca.REST(testenv.DeveloperUser)}
}

// CreateApplication creates an application that only testenv.DevRole can use, unless it exists or the environment has
// no Fiat.
func CreateApplication(ctx context.Context, env *testenv.Env, name string) error {
	if env.Fiat == nil {
		return nil
	}
	front50, dev := env.Front50.REST(testenv.AdminUser), []string{testenv.DevRole}
	if front50.Get(ctx, "/v2/applications/"+name, nil) == nil {
		return nil
	}
	if err := front50.Do(ctx, http.MethodPost, "/v2/applications",
		map[string]any{"name": name, "email": "team@example.com"}, nil); err != nil {
		return err
	}
	return front50.Do(ctx, http.MethodPost, "/permissions/applications", map[string]any{
		"name": name, "permissions": map[string]any{"READ": dev, "WRITE": dev, "EXECUTE": dev}}, nil)
}

// AwaitAccess waits until a Clouddriver has the accounts, and lets its user read an application in each of them.
func AwaitAccess(ctx context.Context, clouddriver *testenv.REST, application string, accounts ...string) error {
	return testenv.Wait(ctx, func(ctx context.Context) error {
		known, err := clouddriver.Accounts(ctx)
		if err != nil {
			return err
		}
		for _, account := range accounts {
			if !slices.Contains(known, account) {
				return fmt.Errorf("%s is not among Clouddriver's accounts: %v", account, known)
			}
			// Clouddriver checks both permissions for a view of the Deck plugin, which needs no resource.
			path := "/manifests/" + account + "/" + application + "/fairlead-accounts"
			if err := clouddriver.Get(ctx, path, nil); err != nil {
				return err
			}
		}
		return nil
	})
}
