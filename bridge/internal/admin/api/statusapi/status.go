// Package statusapi serves the admin API procedures that report on a bridge: status, doctor, support bundle, log level
// and recent activity. Status and doctor also respond while the database is unavailable.
package statusapi

import (
	"context"
	"iter"
	"log/slog"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/status"
	"github.com/fairlead/fairlead/bridge/internal/admin/support"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/trust"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentversion"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/logs"
)

// StatusHandler serves the admin API procedures for this bridge process: status, doctor, support bundle and log level.
type StatusHandler struct {
	Config *config.Config
	// Version is the version of this build. Release is the tag of its images.
	Version, Release string
	StartedAt        time.Time
	Monitor          *status.Monitor
	SupportCollector *support.Collector
	Store            *store.Store
	Keyring          *identity.Keyring
	Trust            *trust.Manager
	Cache            *cache.Writer
	Registry         *accounts.Registry
	Handover         *handover.Service
	Directory        *directory.Directory
	Sessions         *session.Service
	Runner           *operations.CountingRunner
	Groups           *group.Groups
	GroupRegistry    *registry.Registry
	Plugin           *plugin.Server
	Log              *slog.Logger
	Accounts         AccountObserver
	Manifests        *status.ManifestChecker
}

// AccountObserver provides the accounts that the caller can see, as the admin API evaluates them.
type AccountObserver interface {
	ObserveAccounts(context.Context) (iter.Seq[accounthealth.Observation], error)
}

// GetStatus returns the state, sessions and problems of this bridge.
func (s *StatusHandler) GetStatus(ctx context.Context,
	_ *connect.Request[adminv1.GetStatusRequest]) (*connect.Response[adminv1.GetStatusResponse], error) {
	visibility := admin.VisibilityFromContext(ctx)
	response := &adminv1.GetStatusResponse{
		Version: s.Version, Bridge: s.Config.Name, Started: timestamppb.New(s.StartedAt), CaPin: s.Trust.Pin(),
		Sessions: s.listSessions(visibility), Release: s.Release, CacheMode: s.Config.Cache.Mode,
		AgentsAddress: s.Trust.AgentsAddress(), AgentsTlsNames: s.Trust.CertificateNames(),
		AgentsRegistry: s.Config.Agents.Registry, AgentsImagePullSecret: s.Config.Agents.ImagePullSecret,
	}
	if selfCheck := s.Plugin.SelfCheck(); selfCheck != nil {
		response.FiatEnabled = selfCheck.FiatEnabled
	}
	own := s.Monitor.BridgeProblems()
	if visibility.IsLimited() {
		own = problem.ForTeam(own, visibility.Includes)
	} else {
		keys := s.Keyring.KeyIDs()
		response.SealingKey, response.FormerKeys = keys[len(keys)-1], keys[:len(keys)-1]
		response.RowsWritten, response.LinksWritten = s.Cache.CommittedTotals()
		response.Operations = s.Runner.Count()
	}
	fleet := s.fleetTarget(ctx)
	if progress := fleet.Accounts.Progress; progress != nil {
		response.MoveProgress = progress.ToProto()
	}
	for _, f := range s.allProblems(ctx, own, fleet) {
		response.Findings = append(response.Findings, f.ToProto())
		response.Problems = append(response.Problems, f.String())
	}
	response.Bridges = s.listBridges(own)
	return connect.NewResponse(response), nil
}

// listBridges returns this bridge, followed by the other running bridges in sorted order.
func (s *StatusHandler) listBridges(findings []problem.Finding) []*adminv1.Bridge {
	var problems []string
	for _, f := range findings {
		problems = append(problems, f.String())
	}
	list := []*adminv1.Bridge{{Name: s.Config.Name, Version: s.Version, Started: timestamppb.New(s.StartedAt),
		Problems: problems}}
	for _, b := range s.Directory.OtherBridges() {
		list = append(list, &adminv1.Bridge{Name: b.Name, Version: b.Version,
			Started: respond.TimestampFromMillis(b.StartedAt)})
	}
	return list
}

// GetSupport returns the files of a support bundle.
func (s *StatusHandler) GetSupport(ctx context.Context,
	_ *connect.Request[adminv1.GetSupportRequest]) (*connect.Response[adminv1.GetSupportResponse], error) {
	return connect.NewResponse(&adminv1.GetSupportResponse{Files: s.SupportCollector.Collect(ctx)}), nil
}

// SetLogLevel changes the log level. With an empty level, it only returns the current one.
func (s *StatusHandler) SetLogLevel(_ context.Context,
	r *connect.Request[adminv1.SetLogLevelRequest]) (*connect.Response[adminv1.SetLogLevelResponse], error) {
	control := logs.ControlOf(s.Log)
	if r.Msg.GetLevel() == "" {
		return connect.NewResponse(&adminv1.SetLogLevelResponse{Level: control.Level(), Before: control.Level()}), nil
	}
	previous, err := control.SetLevel(r.Msg.GetLevel())
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	s.Log.Warn("log level changed", "from", previous, "to", control.Level())
	return connect.NewResponse(&adminv1.SetLogLevelResponse{Level: control.Level(), Before: previous}), nil
}

func (s *StatusHandler) listSessions(visibility identity.Visibility) []*adminv1.Session {
	sessions := s.Sessions.Sessions()
	list := make([]*adminv1.Session, 0, len(sessions))
	advisor := agentversion.NewUpgradeAdvisor(s.Version)
	for _, sess := range sessions {
		visibleAccounts, isVisible := visibility.FilterAgent(sess.Accounts)
		if !isVisible {
			continue
		}
		advice := advisor.Advise(sess.Agent)
		list = append(list, &adminv1.Session{
			Session:       sess.SessionID,
			Agent:         sess.Agent.GetName(),
			Instance:      sess.Agent.GetInstance(),
			Version:       sess.Agent.GetVersion(),
			Capability:    sess.Agent.GetCapability(),
			Outdated:      advice.Reason,
			OutdatedCode:  string(advice.Code),
			RemoteAddress: sess.RemoteAddr,
			Since:         timestamppb.New(sess.StartedAt),
			Accounts:      visibleAccounts,
		})
	}
	return list
}
