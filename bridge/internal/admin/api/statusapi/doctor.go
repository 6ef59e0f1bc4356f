package statusapi

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentversion"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// diagnose returns the list of problems, extended by the checks that are expensive or only give advice.
func (s *StatusHandler) diagnose(ctx context.Context) []doctor.Finding {
	// A fresh observation goes into the state that the status reads, so that both report it.
	s.Monitor.RefreshDatabase(ctx)
	scanErr := s.scanManifests(ctx)

	bridge := s.Monitor.Target()
	fleet := s.fleetTarget(ctx)
	problems := s.allProblems(ctx, doctor.Problems(bridge), fleet)

	target := s.doctorTarget(ctx, bridge, fleet)
	if target.Groups != nil {
		target.Groups.ManifestsErr = scanErr
	}
	return doctor.Merge(doctor.Extend(ctx, problems, target), s.checkSSO(ctx))
}

func (s *StatusHandler) scanManifests(ctx context.Context) error {
	if !s.Monitor.IsDatabaseUp() {
		return errDatabaseUnavailable
	}
	ctx, cancel := context.WithTimeout(ctx, doctorScanTimeout)
	defer cancel()
	return s.Manifests.Scan(ctx)
}

// doctorTarget combines the targets of the status, and adds the input of notes and on-demand checks.
func (s *StatusHandler) doctorTarget(ctx context.Context, bridge, fleet *doctor.Target) *doctor.Target {
	target := *bridge
	target.Accounts = fleet.Accounts
	target.Groups = fleet.Groups
	target.DelayedReturns = fleet.DelayedReturns

	tokensCtx, cancel := context.WithTimeout(ctx, fleetCheckTimeout)
	defer cancel()
	target.Tokens = s.listTokens(tokensCtx, s.Store.Tokens)
	if s.Monitor.IsDatabaseUp() {
		target.DatabaseProbe = s.Store
	}
	if target.AccountsHeader == nil {
		target.AccountsHeader = doctor.NewAccountsHeader(s.Plugin.AccountNames(), nil)
	}
	advisor := agentversion.NewUpgradeAdvisor(s.Version)
	for _, sess := range s.Sessions.Sessions() {
		target.Agents = append(target.Agents, doctor.AgentStatus{Name: sess.Agent.GetName(),
			Version: sess.Agent.GetVersion(), OutdatedReason: advisor.Advise(sess.Agent).Reason})
	}
	target.Replacements = s.replacements(ctx)
	if address := s.Trust.AgentsAddress(); address != "" {
		target.AgentEndpoint = &doctor.Endpoint{Address: address, CAPin: s.Trust.PresentedPin()}
	}
	return &target
}

// Diagnose runs the doctor's checks and returns their findings.
func (s *StatusHandler) Diagnose(ctx context.Context,
	_ *connect.Request[adminv1.DiagnoseRequest]) (*connect.Response[adminv1.DiagnoseResponse], error) {
	ctx, cancel := context.WithTimeout(ctx, diagnoseTimeout)
	defer cancel()
	response := &adminv1.DiagnoseResponse{AgentsAddress: s.Trust.AgentsAddress(), CaPin: s.Trust.PresentedPin(),
		CacheMode: s.Config.Cache.Mode}
	if l, ok := dsn.Locate(s.Config.Database.DSN); ok {
		response.Database = &adminv1.DatabaseLocation{Product: l.Product, Address: l.Address, Name: l.Database,
			Schema: l.Schema}
	}
	for _, f := range s.diagnose(ctx) {
		response.Findings = append(response.Findings, f.ToProto())
	}
	response.Now = timestamppb.New(time.Now())
	return connect.NewResponse(response), nil
}

// diagnoseTimeout limits all checks together. Each check also has its own timeout.
const diagnoseTimeout = time.Minute

// doctorScanTimeout limits the scan of the stored manifests.
const doctorScanTimeout = 10 * time.Second
