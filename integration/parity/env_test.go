// Package parity compares the cached views in Clouddriver's REST API for two kinds of accounts on the same cluster:
// those that Clouddriver polls with kubectl, and those of an agent. README.md lists the views, and
// docs/reference/caching.md#differences-from-the-built-in-provider lists the intentional differences.
package parity

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/golden"
)

func TestMain(m *testing.M) {
	// Idle connections to stopped servers are not leaks.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreTopFunction("net/http.(*persistConn).writeLoop"))
}

// accountPair is an account of the built-in provider and an agent account that must show the same data.
type accountPair struct {
	stock, agent string
	// allKinds is true if the pair caches all kinds, not only those that Spinnaker displays.
	allKinds bool
	omitted  omittedKinds
	// dialect determines which IDs are too long to store.
	dialect cats.Dialect
}

func (p accountPair) accounts() [2]string { return [2]string{p.stock, p.agent} }

// suite is an environment with two account pairs on one cluster.
type suite struct {
	*testenv.Env

	cluster *golden.Cluster
	db      *sql.DB
	pairs   []accountPair
	*generator
	// hasFullRows is true while the agent sends whole manifests.
	hasFullRows bool
}

// allKindsAccount is the agent account of the second pair.
const allKindsAccount = "everything"

// handoverAccount is an agent account that is also in Clouddriver's configuration, where handoverCacheThreads caching
// agents divide its namespaces. See testReleaseAndResume.
const (
	handoverAccount      = "handed-over"
	handoverCacheThreads = 2
)

// omittedKinds are excluded from the second pair.
type omittedKinds []string

func omittedKindsOf(version string) omittedKinds {
	// Kubernetes has removed the first two, and they would fail the built-in provider's entire poll. Events never stop
	// changing.
	kinds := omittedKinds{"podPreset", "podSecurityPolicy", "event"}
	if version == "1.26" {
		// Unlike later releases and agents, this one assigns no application to Kubernetes' own "system:" roles.
		kinds = append(kinds, "clusterRole", "clusterRoleBinding", "role", "roleBinding")
	}
	return kinds
}

// customResources maps one custom resource to server groups. Other custom resources are discovered.
var customResources = []any{map[string]any{"kubernetesKind": "CronTab.stable.example.com",
	"spinnakerKind": "serverGroups"}}

// newSuite starts an environment whose cluster contains the corpus and random objects.
func newSuite(t testing.TB, version string, seed uint64) *suite {
	t.Helper()
	g, omitted := newGenerator(seed), omittedKindsOf(version)
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: version, Stock: true, Configure: omitted.configureClouddriver,
		ConfigureBridge: omitted.configureBridge, ConfigureAgent: configureAgent,
		Populate: func(ctx context.Context, kubeconfig string) error { return populate(ctx, kubeconfig, g) },
	})
	dialect := cats.MySQL
	if testenv.IsPostgresDSN(env.MySQL.DSN) {
		dialect = cats.PostgreSQL
	}
	s := &suite{Env: env, generator: g, pairs: []accountPair{
		{stock: env.Clusters[0].StockAccount, agent: env.Clusters[0].Account, dialect: dialect},
		{stock: allKindsAccount + "-stock", agent: allKindsAccount, allKinds: true, omitted: omitted, dialect: dialect},
	}}
	var err error
	s.cluster, err = golden.OpenCluster(env.Clusters[0].Kubeconfig)
	must.NoError(t, err)
	s.db, err = testenv.OpenDatabase(env.MySQL.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { _ = s.db.Close() })
	must.NoError(t, testenv.Wait(must.Context(t, 2*time.Minute), s.checkAccountsLoaded))
	must.NoError(t, testenv.Wait(must.Context(t, 2*time.Minute), s.allowHandover))
	return s
}

// configureClouddriver adds more accounts for the built-in provider, and sets a polling interval so long that polls
// happen only on request. See runPoll.
func (omitted omittedKinds) configureClouddriver(config map[string]any) {
	kubernetes := config["kubernetes"].(map[string]any)
	// This applies to all accounts of the built-in provider. The first account restricts it with its kinds.
	kubernetes["cache"] = map[string]any{"cacheAll": true, "cacheOmitKinds": omitted}
	first := kubernetes["accounts"].([]any)[0].(map[string]any)
	second := maps.Clone(first)
	first["kinds"] = defaultKinds()
	second["name"], second["cacheAllApplicationRelationships"], second["customResources"] = allKindsAccount+"-stock",
		true, customResources
	second["omitKinds"] = omitted // Spinnaker 1.26 has no cacheOmitKinds.
	third := maps.Clone(first)
	third["name"], third["cacheThreads"] = handoverAccount, handoverCacheThreads
	kubernetes["accounts"] = []any{first, second, third}
	config["sql"].(map[string]any)["agent"] = map[string]any{"poll": map[string]any{
		"intervalSeconds": pollInterval, "errorIntervalSeconds": pollErrorInterval, "timeoutSeconds": pollTimeout,
	}}
}

func (omitted omittedKinds) configureBridge(config map[string]any) {
	config["cache"] = map[string]any{"policies": []any{map[string]any{"accounts": []string{allKindsAccount},
		"all": true, "omitKinds": omitted}}}
}

func configureAgent(config map[string]any) {
	kubernetes := config["kubernetes"].(map[string]any)
	accounts := kubernetes["accounts"].([]any)
	second := maps.Clone(accounts[0].(map[string]any))
	second["name"], second["cacheAllApplicationRelationships"], second["customResources"] = allKindsAccount, true,
		customResources
	// Use the same kinds as the built-in provider's account, because they also restrict some views. Spinnaker 1.26
	// deploys only listed kinds, so add ConfigMaps, which the bridge does not cache for this account.
	accounts[0].(map[string]any)["kinds"] = append(defaultKinds(), "configMap")
	third := maps.Clone(accounts[0].(map[string]any))
	third["name"] = handoverAccount
	kubernetes["accounts"] = append(accounts, second, third)
}

func defaultKinds() []string {
	var kinds []string
	for _, t := range cats.DefaultTypes() {
		kinds = append(kinds, string(t))
	}
	return kinds
}

func (s *suite) checkAccountsLoaded(ctx context.Context) error {
	names, err := s.REST().Accounts(ctx)
	if err != nil {
		return err
	}
	for _, account := range s.accounts() {
		if !slices.Contains(names, account) {
			return fmt.Errorf("account %s is not among Clouddriver's: %v", account, names)
		}
	}
	return nil
}

// accounts returns the names of all accounts.
func (s *suite) accounts() []string {
	return []string{s.Clusters[0].StockAccount, s.Clusters[0].Account, allKindsAccount + "-stock", allKindsAccount,
		handoverAccount}
}
