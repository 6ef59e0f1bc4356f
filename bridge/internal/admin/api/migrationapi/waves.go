// Package migrationapi serves the admin API procedures that migrate accounts in waves and roll them back.
package migrationapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/bridge/internal/migrate/migration"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// maxEntries limits the account entries and kubeconfigs in one request. maxWaves limits the waves that ListWaves
	// returns.
	maxEntries = limits.AccountsPerMigration
	maxWaves   = 200
)

// WavesHandler serves the admin API procedures for migrations.
type WavesHandler struct {
	Service *migration.Service
	// ValidateAccountCount returns an error if dynamic accounts are disabled or count exceeds the limit for one
	// request.
	ValidateAccountCount func(count int) error
}

// parseScope validates a scope and converts it from its API message.
func parseScope(m *adminv1.MigrationScope) (migration.Scope, error) {
	scope := migration.Scope{
		Patterns:                m.GetAccounts(),
		ClouddriverAccountNames: m.GetConfigured(),
		ZoneRenames:             m.GetZones(),
		Kubeconfigs:             m.GetKubeconfigs(),
		ArmoryPluginOff:         m.GetOldPluginOff(),
		PrepareOnly:             m.GetPrepare(),
		FromClouddriver:         m.GetClouddriver(),
		MaxAccounts:             int(m.GetMaximum()),
		Only:                    m.GetOnly(),
		Approved:                m.GetApprove(),
	}
	if err := handover.ValidateSubjects(scope.Approved); err != nil {
		return scope, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if scope.FromClouddriver && (len(m.GetEntries()) > 0 || scope.PrepareOnly) {
		return scope, connect.NewError(connect.CodeInvalidArgument,
			errors.New(`"clouddriver" cannot be set together with "entries" or "prepare"`))
	}
	if err := glob.ValidateAccountPatterns(scope.Patterns); err != nil {
		return scope, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if n := len(m.GetEntries()) + len(scope.Kubeconfigs); n > maxEntries {
		return scope, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("too many entries and kubeconfigs: got %d, the limit is %d", n, maxEntries))
	}
	for _, e := range m.GetEntries() {
		scope.Entries = append(scope.Entries, migration.AccountEntry{
			File:       e.GetFile(),
			Name:       e.GetName(),
			Zone:       e.GetZone(),
			Definition: e.GetDefinition(),
			Problem:    e.GetProblem(),
			Settings:   e.GetSettings(),
		})
	}
	return scope, nil
}

// toConnectError maps an error from the migration service to a Connect error.
func toConnectError(err error) error {
	if errors.Is(err, dynamic.ErrNotLoaded) || errors.Is(err, scan.ErrNoPlugin) {
		return connect.NewError(connect.CodeUnavailable, err)
	}
	if reasoncode.FromError(err) == reasoncode.Unverified {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return respond.Unavailable(err)
}

// PlanMigration returns the planned step for each account in scope, without making changes.
func (a *WavesHandler) PlanMigration(ctx context.Context,
	r *connect.Request[adminv1.PlanMigrationRequest]) (*connect.Response[adminv1.PlanMigrationResponse], error) {
	scope, err := parseScope(r.Msg.GetScope())
	if err != nil {
		return nil, err
	}
	scope.WithoutDynamicAccounts = a.ValidateAccountCount(1) != nil
	steps, err := a.Service.Plan(ctx, scope)
	if err == nil && r.Msg.GetScope().GetCompare() {
		err = a.Service.Compare(ctx, userFromContext(ctx), scope, steps)
	}
	if err != nil {
		return nil, toConnectError(err)
	}
	response := &adminv1.PlanMigrationResponse{}
	for _, step := range steps {
		var secret *adminv1.MigrationSecret
		if s := step.KubeconfigSecret; s != nil {
			secret = &adminv1.MigrationSecret{Namespace: s.Namespace, Name: s.Name, Key: s.Key}
		}
		response.Steps = append(response.Steps, &adminv1.MigrationStep{
			Account: step.Name,
			Source:  step.Source,
			Now:     step.CurrentState,
			Becomes: step.TargetState,
			Zone:    step.Zone,
			Verdict: string(step.Status),
			Problem: step.Problem, ProblemCode: string(step.ProblemCode),
			Fix:        step.Fix,
			Notes:      step.Notes,
			Secret:     secret,
			Comparison: comparisonToProto(step.Comparison),
		})
	}
	return connect.NewResponse(response), nil
}

// ApplyMigration migrates the ready accounts in scope as one wave.
func (a *WavesHandler) ApplyMigration(ctx context.Context,
	r *connect.Request[adminv1.ApplyMigrationRequest]) (*connect.Response[adminv1.ApplyMigrationResponse], error) {
	disabledErr := a.ValidateAccountCount(1)
	if disabledErr != nil && !r.Msg.GetScope().GetClouddriver() {
		return nil, disabledErr
	}
	scope, err := parseScope(r.Msg.GetScope())
	if err != nil {
		return nil, err
	}
	scope.WithoutDynamicAccounts = disabledErr != nil
	id, results, remaining, err := a.Service.Apply(ctx, userFromContext(ctx), scope)
	if err != nil {
		return nil, toConnectError(err)
	}
	return connect.NewResponse(&adminv1.ApplyMigrationResponse{
		Wave:    id,
		Results: resultsToProto(results),
		Left:    uint32(remaining),
	}), nil
}

// RollbackMigration rolls back a wave, or the accounts that match the patterns.
func (a *WavesHandler) RollbackMigration(ctx context.Context,
	r *connect.Request[adminv1.RollbackMigrationRequest]) (*connect.Response[adminv1.RollbackMigrationResponse],
	error) {
	m := r.Msg
	if m.GetWave() == 0 && len(m.GetAccounts()) == 0 {
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New("specify either a wave or a list of accounts"))
	}
	if len(m.GetAccounts()) > 0 {
		if err := glob.ValidateAccountPatterns(m.GetAccounts()); err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
	}
	if err := handover.ValidateSubjects(m.GetApprove()); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	results, err := a.Service.Rollback(ctx, userFromContext(ctx), migration.RollbackRequest{
		WaveID: m.GetWave(), Patterns: m.GetAccounts(), Force: m.GetForce(), Approved: m.GetApprove()})
	if err != nil {
		return nil, toConnectError(err)
	}
	return connect.NewResponse(&adminv1.RollbackMigrationResponse{Results: resultsToProto(results)}), nil
}

func userFromContext(ctx context.Context) migration.User {
	caller := admin.CallerFromContext(ctx)
	return migration.User{Name: caller.Actor(), IsOperator: caller.IsOperator(), CanChange: caller.CanManage,
		ManagerPatterns: caller.ManagerPatterns()}
}

func resultsToProto(list []migration.Result) (messages []*adminv1.MigrationResult) {
	for _, r := range list {
		messages = append(messages, &adminv1.MigrationResult{Account: r.Name, Done: r.Succeeded, Reason: r.Reason,
			ReasonCode: string(r.ReasonCode)})
	}
	return messages
}

// ListWaves returns waves with the current state of their accounts.
func (a *WavesHandler) ListWaves(ctx context.Context,
	r *connect.Request[adminv1.ListWavesRequest]) (*connect.Response[adminv1.ListWavesResponse], error) {
	limit := cmp.Or(int(r.Msg.GetLimit()), 20)
	if len(r.Msg.GetWaves()) > maxWaves {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("too many waves requested: the limit is %d", maxWaves))
	}
	list, err := a.Service.ListWaves(ctx, r.Msg.GetWaves(), min(limit, maxWaves))
	if err != nil {
		return nil, toConnectError(err)
	}
	a.Service.Confirm(ctx, list, r.Msg.GetConfirm())
	response := &adminv1.ListWavesResponse{}
	for _, w := range list {
		wave := &adminv1.Wave{Wave: w.ID, Actor: w.Actor, Created: respond.TimestampFromMillis(w.CreatedAt),
			AccountsAsked: w.Patterns}
		for _, a := range w.Accounts {
			wave.Accounts = append(wave.Accounts, &adminv1.WaveAccount{
				Account:   a.Account,
				Intent:    a.PlannedAction,
				TakenBack: !a.InWave,
				Prepared:  a.CachingSuspended,
				State:     a.State,
				Reason:    a.Reason, ReasonCode: string(a.ReasonCode),
				Place:       a.Placement,
				Note:        a.StatusMessage,
				Unconfirmed: a.Unconfirmed,
				Changed:     respond.TimestampFromMillis(a.UpdatedAt),
			})
		}
		response.Waves = append(response.Waves, wave)
	}
	return connect.NewResponse(response), nil
}
