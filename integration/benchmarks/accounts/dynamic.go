package accounts

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// concurrentCallers is the number of API clients that add accounts at the same time.
const concurrentCallers = 5

// measureDynamicAccounts adds dynamic accounts to the agent's existing ones, with one API call each. An account counts
// as usable when Clouddriver can read one of its resources.
func (p *fixture) measureDynamicAccounts(ctx context.Context) error {
	logf("%d accounts are added at run time, by %d callers", p.dynamicAccounts, concurrentCallers)
	var mu sync.Mutex
	var took []time.Duration
	next := make(chan int)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		defer close(next)
		for n := range p.dynamicAccounts {
			select {
			case next <- n:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		return nil
	})
	for range concurrentCallers {
		group.Go(func() error {
			for n := range next {
				d, err := p.timeUntilUsable(ctx, fmt.Sprintf("given-%03d", n))
				if err != nil {
					return err
				}
				mu.Lock()
				took = append(took, d)
				mu.Unlock()
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil || len(took) == 0 {
		return err
	}
	slices.Sort(took)
	p99 := took[(len(took)*99-1)/100]
	p.record(result{
		name: fmt.Sprintf(
			"%d accounts added at run time, %d calls at once, until Clouddriver reads an object through an agent: p50, p99", len(took), concurrentCallers),
		measured: formatSeconds(took[len(took)/2]) + ", " + formatSeconds(p99),
		baseline: "stock: its next start",
		target:   "p99 ≤ " + formatSeconds(maxAddAccountTime),
		verdict:  verdictFor(p99, maxAddAccountTime),
	})
	return nil
}

// timeUntilUsable adds an account and returns the time until Clouddriver can read one of its resources.
func (p *fixture) timeUntilUsable(ctx context.Context, name string) (time.Duration, error) {
	c := p.fleet.Add(name)
	app := c.Populate(fakekube.Population{Applications: 1, Pods: 1, Namespaces: 3, Bytes: 1024})[0]
	kubeconfig, err := c.Kubeconfig()
	if err != nil {
		return 0, err
	}
	definition, err := json.Marshal(map[string]any{"name": name, "kubeconfigContents": string(kubeconfig),
		"kinds": []string{"deployment"}})
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	start := time.Now()
	resp, err := p.admin.PutDynamicAccounts(ctx,
		connect.NewRequest(&adminv1.PutDynamicAccountsRequest{Definitions: []string{string(definition)},
			Activate: true}))
	if err != nil {
		return 0, err
	}
	if result := resp.Msg.GetResults()[0]; result.GetCode() != "created" {
		return 0, fmt.Errorf("account %s: %s %s", name, result.GetCode(), result.GetReason())
	}
	object := fmt.Sprintf("/manifests/%s/%s/deployment%%20%s?includeEvents=false", name, app.Namespace, app.Name)
	err = testenv.Wait(ctx, func(ctx context.Context) error { return p.env.REST().Get(ctx, object, nil) })
	return time.Since(start), err
}
