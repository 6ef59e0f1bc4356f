package outages

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// requestTimeout is how long a user waits for one cell of the table.
const requestTimeout = 2 * time.Minute

const servedByAgent = "Agent account"

// describe returns a cell of the table: the duration of a request, and whether it failed.
func describe(ctx context.Context, request func(context.Context) error) string {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	startedAt := time.Now()
	err := request(ctx)
	took := time.Since(startedAt).Seconds()
	if err != nil {
		logf("%.500s", err)
		return fmt.Sprintf("**Failed** after %.1f s", took)
	}
	return fmt.Sprintf("%.1f s", took)
}

// readViews reads, in turn, the routes that Gate, Fiat and Deck poll. Each must show the built-in account.
func (f *fixture) readViews(ctx context.Context) error {
	if err := f.env.REST().Get(ctx, "/health", nil); err != nil {
		return err
	}

	application := "/applications/" + f.application.App
	for _, path := range []string{"/credentials?expand=true", "/applications", application + "/serverGroups",
		application + "/clusters/" + f.application.Account} {
		if err := f.checkShowsAccount(ctx, path); err != nil {
			return err
		}
	}
	return nil
}

func (f *fixture) search(ctx context.Context) error {
	return f.checkShowsAccount(ctx, "/search?type=clusters&q="+f.application.App)
}

// checkShowsAccount returns an error unless a response names the built-in account.
func (f *fixture) checkShowsAccount(ctx context.Context, path string) error {
	var body json.RawMessage
	if err := f.env.REST().Get(ctx, path, &body); err != nil {
		return err
	}
	if !strings.Contains(string(body), strconv.Quote(f.application.Account)) {
		return fmt.Errorf("%s lacks account %s: %.200s", path, f.application.Account, body)
	}
	return nil
}

// deploy deploys a changed Deployment, with its ConfigMap and Service, to the built-in account.
func (f *fixture) deploy(ctx context.Context) error {
	f.deployCount++
	_, err := f.application.Deploy(ctx, f.application.Manifests(1, strconv.Itoa(f.deployCount))...)
	return err
}

// describeMovedAccount returns which definition of the moved account Clouddriver has loaded.
func (f *fixture) describeMovedAccount(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	names, err := f.env.REST().Accounts(ctx)
	if err != nil {
		return "Unknown: " + err.Error()
	}
	if !slices.Contains(names, f.movedAccount) {
		return "Unavailable"
	}

	var account struct{ Environment string }
	if err := f.env.REST().Get(ctx, "/credentials/"+f.movedAccount, &account); err != nil {
		return "Unknown: " + err.Error()
	}
	if account.Environment == builtInEnvironment {
		return "Old definition"
	}
	return servedByAgent
}
