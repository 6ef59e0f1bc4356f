package admin

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/release"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// setAuditFields sets the fields that describe a request in the audit log.
func (d *AccessDecision) setAuditFields(procedure string, request any) {
	d.Action, d.Target, d.Detail = describeRequest(procedure, request)
	if m, ok := request.(interface{ GetDryRun() bool }); ok {
		d.dryRun = m.GetDryRun()
	}
	if m, ok := request.(interface{ GetNoWait() bool }); ok && m.GetNoWait() {
		d.noWait, d.Detail = true, "noWait=true "+d.Detail
	}
	if m, ok := request.(*adminv1.RollBackRolloutRequest); ok {
		d.rolloutID = m.GetId()
	}
}

// describeRequest returns the text of a request's audit log entry. The action of an unknown request is its procedure.
func describeRequest(procedure string, request any) (action, target, detail string) {
	join := func(list []string) string { return strings.Join(list, ",") }
	switch m := request.(type) {
	case *adminv1.RemoveAccountRequest:
		return "account.remove", m.GetName(), ""
	case *adminv1.ReleaseAccountRequest:
		return "account.release", m.GetName(), markApproved("", m.GetApprove())
	case *adminv1.AcknowledgeAccountRequest:
		return "account.acknowledge", m.GetName(), ""
	case *adminv1.PauseAccountRequest:
		return "account.pause", m.GetName(), ""
	case *adminv1.ResumeAccountRequest:
		return "account.resume", m.GetName(), ""
	case *adminv1.AllowClusterMoveRequest:
		return "account.allow-move", m.GetName(), "cluster=" + m.GetCluster()
	case *adminv1.ResyncAccountRequest:
		return "account.resync", m.GetName(), m.GetKind()
	case *adminv1.AllowReplacementRequest:
		p := m.GetPermissions()
		detail = fmt.Sprintf("read=%q write=%q unrestricted=%t",
			p.GetRead(), p.GetWrite(), p != nil && len(p.GetRead())+len(p.GetWrite()) == 0)
		return "account.approve", m.GetName(), markApproved(detail, m.GetApprove())
	case *adminv1.DiffManifestsRequest:
		return "account.diff", m.GetAccount(), ""
	case *adminv1.ExecuteRequest:
		return executeAction, m.GetAccount(), ""
	case *adminv1.FreezeAccountsRequest:
		return "account.freeze", join(m.GetPatterns()),
			fmt.Sprintf("until=%s reason=%s", m.GetUntil().AsTime().Format(time.RFC3339), m.GetReason())
	case *adminv1.UnfreezeAccountsRequest:
		return "account.unfreeze", join(m.GetPatterns()), ""
	case *adminv1.SetOperationsModeRequest:
		return "operations.mode", m.GetPattern(), "mode=" + m.GetMode()
	case *adminv1.PutDynamicAccountsRequest:
		return "dynamic.put", join(definitionNames(m)), markDryRun("", m.GetDryRun())
	case *adminv1.ChangeDynamicAccountsRequest:
		return "dynamic.change", join(m.GetNames()), markDryRun(m.GetChange(), m.GetDryRun())
	case *adminv1.ApplyMigrationRequest:
		detail = fmt.Sprintf("prepare=%t files=%d", m.GetScope().GetPrepare(), len(m.GetScope().GetEntries()))
		return "migration.apply", join(m.GetScope().GetAccounts()), markApproved(detail, m.GetScope().GetApprove())
	case *adminv1.RollbackMigrationRequest:
		detail = fmt.Sprintf("wave=%d force=%t", m.GetWave(), m.GetForce())
		return "migration.rollback", join(m.GetAccounts()), markApproved(detail, m.GetApprove())
	case *adminv1.CreateTokenRequest:
		return "token.create", join(m.GetAccounts()), fmt.Sprintf("ttl=%s uses=%d role=%s description=%s",
			time.Duration(m.GetTtlSeconds())*time.Second, m.GetUses(), m.GetRole(), m.GetDescription())
	case *adminv1.RevokeTokenRequest:
		return "token.revoke", m.GetId(), ""
	case *adminv1.SetGroupRequest:
		name, _ := groupNameAndAccounts(m)
		return "group.set", name, m.GetDefinition()
	case *adminv1.DeleteGroupRequest:
		return "group.delete", m.GetName(), ""
	case *adminv1.SyncGroupRequest:
		options := "accounts=" + join(m.GetAccounts())
		if m.GetOverwrite() {
			options += " overwrite=true"
		}
		return "group.sync", m.GetGroup(), fmt.Sprintf("%s dryRun=%t", options, m.GetDryRun())
	case *adminv1.GetGroupDriftRequest:
		return "group.drift", m.GetGroup(), "accounts=" + join(m.GetAccounts())
	case *adminv1.AbortRolloutsRequest:
		return "group.abort", m.GetGroup(), m.GetId()
	case *adminv1.RollBackRolloutRequest:
		return "group.rollback", m.GetGroup(),
			fmt.Sprintf("rollout=%s dryRun=%t allowPartial=%t", m.GetId(), m.GetDryRun(), m.GetAllowPartial())
	case *adminv1.ReleaseGroupsRequest:
		return "group.release", "", ""
	case *adminv1.SetLogLevelRequest:
		return "log.level", m.GetLevel(), ""
	case *adminv1.GetSupportRequest:
		return "support.bundle", "", ""
	case *adminv1.DisconnectAgentRequest:
		return "agent.disconnect", m.GetAgent(), ""
	case *adminv1.PlanAgentUpgradeRequest:
		return "agent.plan", join(m.GetAccounts()), "version=" + cmp.Or(m.GetVersion(), release.Current().Tag())
	case *adminv1.UpgradeAgentRequest:
		return "agent.upgrade", m.GetAccount(), fmt.Sprintf("deployment=%s/%s version=%s", m.GetNamespace(),
			m.GetDeployment(), cmp.Or(m.GetVersion(), release.Current().Tag()))
	case *adminv1.RotateKeyRequest:
		return "key.rotate", "", ""
	case *adminv1.ReplaceAuthorityRequest:
		return "authority." + cmp.Or(m.GetStep(), "show"), "",
			fmt.Sprintf("allow-unverified=%t force=%t", m.GetAllowUnverified(), m.GetForce())
	case *adminv1.IssuePluginCertificateRequest:
		return "plugin.certificate", "",
			fmt.Sprintf("ttl=%s description=%s", time.Duration(m.GetTtlSeconds())*time.Second, m.GetDescription())
	}
	return procedure, "", ""
}

// markDryRun returns the detail of an audit log entry, with a marker if the request is a dry run.
func markDryRun(detail string, isDryRun bool) string {
	if isDryRun {
		return strings.TrimSpace(detail + " dryRun=true")
	}
	return detail
}

// markApproved returns the detail of an audit log entry, with the differences that the request approves.
func markApproved(detail string, subjects []string) string {
	if len(subjects) == 0 {
		return detail
	}
	return strings.TrimSpace(detail + " approve=" + strings.Join(subjects, ","))
}
