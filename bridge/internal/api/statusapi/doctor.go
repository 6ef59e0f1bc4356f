package statusapi

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/doctor"
	"github.com/fairlead/fairlead/bridge/internal/dsn"
	"github.com/fairlead/fairlead/bridge/internal/session"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// diagnose runs the doctor's checks from this bridge.
func (s *StatusHandler) diagnose(ctx context.Context) []doctor.Finding {
	target := &doctor.Target{
		Config:          s.Config,
		Database:        s.Store,
		DatabaseAddress: s.Store.Address(),
		CacheLag:        new(s.Monitor.CacheLag()),
		BridgeVersion:   s.Version,
		Now:             time.Now(),
		Agents:          []doctor.AgentStatus{},
		Groups:          s.checkGroups(ctx),
		Tokens:          s.listTokens(ctx),
	}
	target.ConfigReloadFailed = s.Monitor.IsConfigInvalid()
	target.CanRollBackCA = s.Trust.CanRollBackCA()
	target.AccountsHeader = s.measureAccountsHeader()
	activity := s.PluginCallers.Activity()
	target.Plugin = &doctor.PluginStatus{
		Version:            activity.PluginVersion,
		Connected:          activity.CallInProgress,
		ListeningSince:     s.StartedAt,
		IsRemote:           s.Config.Plugin.MutualTLS,
		SelfCheck:          s.Plugin.SelfCheck(),
		CacheProbe:         s.Monitor.CacheProber().State(),
		CacheProbeMismatch: s.Monitor.CacheProber().DescribeMismatch(),
	}
	if activity.EverCalled {
		target.Plugin.LastCallAt = activity.IdleSince
	}
	for _, sess := range s.Sessions.Sessions() {
		target.Agents = append(target.Agents, doctor.AgentStatus{
			Name:           sess.Agent.GetName(),
			Version:        sess.Agent.GetVersion(),
			OutdatedReason: session.UpgradeReason(sess.Agent, s.Version),
		})
	}
	for _, a := range s.Sessions.UnsupportedAgents() {
		target.Agents = append(target.Agents, doctor.AgentStatus{
			Name:           a.Agent.GetName(),
			Version:        a.Agent.GetVersion(),
			OutdatedReason: a.Reason,
			Rejected:       true,
		})
	}
	s.addAccounts(ctx, target)
	replacements, known, err := s.Registry.BuiltIn().Replacements(ctx, s.Registry.Declaration)
	target.Replacements = &doctor.ReplacementsStatus{List: replacements, IsKnown: known, Err: err}
	target.PollProblems = s.Polls.Problems()
	if c, err := s.Trust.Certificate(); err == nil && c.Leaf != nil {
		description := "the bridge"
		if s.Config.Agents.TLS.CertFile != "" {
			description = fmt.Sprintf("agents.tls.certFile (%s)", s.Config.Agents.TLS.CertFile)
		}
		target.Certificates = append(target.Certificates, doctor.Certificate{Description: description, Leaf: c.Leaf})
	}
	if address := s.Trust.AgentsAddress(); address != "" {
		target.AgentEndpoint = &doctor.Endpoint{Address: address, CAPin: s.Trust.PresentedPin()}
	}
	findings := s.addSSOFinding(ctx, doctor.Run(ctx, target))
	if problem := s.Trust.KeyFileProblem(); problem != nil {
		keyFile := doctor.Finding{Check: "key-file", Level: doctor.Fault, Code: reasoncode.InvalidConfiguration,
			Text: problem.Text, Fix: problem.Fix}
		findings = append([]doctor.Finding{keyFile}, findings...)
	}
	return findings
}

func (s *StatusHandler) listTokens(ctx context.Context) *doctor.TokensStatus {
	ctx, cancel := context.WithTimeout(ctx, listTokensTimeout)
	defer cancel()
	rows, err := s.Store.Tokens(ctx)
	restoredAt, restoreErr := s.Store.LastRestore(ctx)
	tokens := &doctor.TokensStatus{Shared: s.Trust.Tokens().SharedTokens(), Err: cmp.Or(err, restoreErr)}
	if restoredAt != 0 {
		tokens.LastRestore = time.UnixMilli(restoredAt)
	}
	for _, row := range rows {
		tokens.List = append(tokens.List, respond.Token(row))
	}
	return tokens
}

// addAccounts adds the state of all accounts to target, including those that never connected. If the accounts cannot
// be listed, it adds the reason instead.
func (s *StatusHandler) addAccounts(ctx context.Context, target *doctor.Target) {
	list, err := s.AccountLister.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
	if err != nil {
		target.AccountsError = strings.TrimPrefix(err.Error(), connect.CodeOf(err).String()+": ")
		return
	}
	target.HasNoAccounts = len(list.Msg.GetAccounts()) == 0
	target.AccountProblems, target.UnlistedResources = map[string]string{}, map[string][]string{}
	target.AccountsByCacheFields = map[cachefields.Mode][]string{}
	for _, a := range list.Msg.GetAccounts() {
		name := a.GetName()
		if a.GetState() == "refused" {
			target.RejectedAccounts = append(target.RejectedAccounts, name)
			continue
		}
		switch accounthealth.ForAccount(a) {
		case accounthealth.Disconnected:
			target.AccountsWithoutAgent = append(target.AccountsWithoutAgent, name)
		case accounthealth.Degraded:
			// PollProblems covers the accounts that are degraded only because of their polls.
			code := reasoncode.Code(a.GetProblemCode())
			if code != reasoncode.PollsFailed && code != reasoncode.PollsMissing {
				target.AccountProblems[name] = cmp.Or(a.GetProblem(), "its state is "+a.GetState())
			}
		default:
		}
		registered, isRegistered := s.Registry.Get(name)
		if isRegistered && s.Groups.Guard.DescribeFreeze(name) != "" {
			target.FrozenAccounts = append(target.FrozenAccounts, name)
		}
		if isRegistered && registered.IsConnected() {
			if s.Registry.PauseReason(name) != "" {
				target.PausedAccounts = append(target.PausedAccounts, name)
			}
			if mode, isKnown := registered.CacheFields(); isKnown {
				target.AccountsByCacheFields[mode] = append(target.AccountsByCacheFields[mode], name)
			}
			for _, f := range registered.Facts.GetListFailures() {
				target.UnlistedResources[name] = append(target.UnlistedResources[name],
					accounthealth.DescribeResources(f.GetType(), f.GetNamespace()))
			}
		}
	}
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

const listTokensTimeout = 5 * time.Second

// measureAccountsHeader returns the size of the HTTP header in which Spinnaker lists the allowed accounts. It prefers
// the
// plugin's measurement, which covers all providers. If the plugin has sent no measurement, it computes the size from
// the bridge's own accounts and groups.
func (s *StatusHandler) measureAccountsHeader() *doctor.AccountsHeader {
	if report, ok := s.Plugin.HeaderUsage(); ok {
		return &doctor.AccountsHeader{AccountCount: report.AccountCount, SizeBytes: report.AccountNamesBytes,
			LimitBytes: report.LimitBytes}
	}
	return doctor.NewAccountsHeader(s.Plugin.AccountNames(), nil)
}
