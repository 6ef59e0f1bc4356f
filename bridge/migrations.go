package bridge

import (
	"context"

	"google.golang.org/grpc"

	"github.com/fairlead/fairlead/bridge/internal/core"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/bridge/internal/migrate/migration"
	"github.com/fairlead/fairlead/bridge/internal/migrate/pluginapi"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
	"github.com/fairlead/fairlead/proto/cats"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// migrationPart holds the components that move accounts to agents from the built-in provider or the Armory Scale Agent.
// It implements core.Migrations.
type migrationPart struct {
	core        *core.Core
	scanner     *scan.Scanner
	handover    *handover.Service
	inspections *inspect.Queue
	inspector   *inspect.Inspector
}

// attachMigrations creates the components that move accounts, and attaches them to the core.
func attachMigrations(c *core.Core) *migrationPart {
	inspections := &inspect.Dispatcher{
		Local: inspect.NewQueue(),
		Peers: &inspect.PeerClient{OtherBridges: c.Directory.OtherBridges, Connect: c.Peers.Connect, Log: c.Log},
	}
	inspector := inspect.New(inspections)
	m := &migrationPart{
		core:        c,
		scanner:     scan.New(scanOptions(c)),
		handover:    newHandover(c, inspector),
		inspections: inspections.Local,
		inspector:   inspector,
	}

	procedures := &pluginapi.Handler{Scanner: m.scanner, Inspections: inspections, Stopping: c.Plugin.Stopping()}
	c.AttachMigrations(m, procedures, procedures)
	c.AddTasks(core.UntilStopped, m.scanner.Run)
	c.AddTasks(core.UntilDrain, m.handover.Run)
	return m
}

func (m *migrationPart) CheckDefinition(ctx context.Context, request dynamic.ChangeRequest,
	definition *dynamic.Definition) (placement, reason string, err error) {
	return m.handover.CheckDefinition(ctx, request, definition)
}

func (m *migrationPart) IsSealed(ctx context.Context, account string) (bool, error) {
	return m.scanner.HasKubeconfigReference(ctx, account)
}

func (m *migrationPart) RegisterPeer(server grpc.ServiceRegistrar) {
	peerv1.RegisterInspectionServiceServer(server, &inspect.PeerServer{Queue: m.inspections})
}

// newHandover creates the service that moves accounts between the built-in provider and agents.
func newHandover(c *core.Core, inspector *inspect.Inspector) *handover.Service {
	return handover.New(handover.Options{
		Store:      c.Store,
		Registry:   c.Registry,
		BuiltIn:    handover.BuiltIn{Inspector: inspector, Index: c.Registry.BuiltIn()},
		Check:      c.Sessions.HandoverChecks.Check,
		BridgeName: c.Config.Name,
		Directory:  c.Directory,
		Rejections: c.RejectionTracker.List,
		Log:        c.Log,
	})
}

// scanOptions returns the options for scanning Clouddriver's accounts.
func scanOptions(c *core.Core) scan.Options {
	d := c.Config.Accounts.Dynamic
	opts := scan.Options{
		Store:            c.Store,
		DynamicAccounts:  c.DynamicAccounts,
		ReturnedAccounts: c.Registry.ReturnedOrUnlistedAccounts,
		BridgeName:       c.Config.Name,
		InterceptChanges: !d.Scan.WithoutInterception,
		AllowedServers:   d.Servers,
		Interval:         d.Scan.Interval,
		BatchSize:        d.Scan.Batch,
		Log:              c.Log,
	}
	if !d.Disabled {
		opts.Rules = scan.Rules{StoredPatterns: d.Scan.Stored, ConfiguredPatterns: d.Scan.Configured,
			ExcludePatterns: d.Scan.Except}
	}
	return opts
}

// newWaveService creates the service that migrates accounts from the Armory Scale Agent or from Clouddriver.
func (m *migrationPart) newWaveService() *migration.Service {
	c := m.core
	return migration.New(migration.Options{
		Store:                   c.Store,
		Registry:                c.Registry,
		DynamicAccounts:         c.DynamicAccounts,
		Handover:                m.handover,
		Keyring:                 c.Keyring,
		AllowedServers:          c.Config.Accounts.Dynamic.Servers,
		OriginOf:                m.scanner.OriginOf,
		ListClouddriverAccounts: m.scanner.ListAccounts,
		IsPluginActive:          c.PluginCalls.IsPluginConnected,
		RestoreKubeconfig:       m.scanner.RestoreIfReferenced,
		Polling:                 c.Config.Cache.IsPolling(),
		ClustersTable:           c.Store.Dialect().TableName(c.Config.Cache.TableNamespace, cats.Clusters, false),
		ApplicationsTable:       c.Store.Dialect().TableName(c.Config.Cache.TableNamespace, cats.Applications, false),
		Log:                     c.Log,
	})
}
