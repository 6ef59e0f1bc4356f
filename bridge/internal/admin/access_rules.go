package admin

import (
	"encoding/json"
	"fmt"
	"strings"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// These messages describe the permissions that requests require.
const (
	OperatorRequiredMessage          = "this action requires the operator role"
	operatorOrManagerRequiredMessage = "this action requires the operator or account-manager role"
	TokenPermissionMessage           = "this action requires the operator role, or the team-manager or account-manager role for all accounts of the enrollment token"
	GroupPermissionMessage           = "this action requires the operator role, or the team-manager or account-manager role for the group name and all member accounts"
	patternPermissionMessage         = "this action requires the operator role, or the team-manager or account-manager role for all selected accounts"
	migrationPermissionMessage       = "this action requires the operator role, or the account-manager role for all selected accounts"
	noRuleMessage                    = "this action has no access rule, so no role can perform it"
)

// accessRule defines who may call a procedure.
type accessRule struct {
	scope accessScope
	check permissionCheck
}

// accessScope determines whether team roles, which see only some accounts, may call a procedure.
type accessScope int

const (
	// installationScope denies team roles.
	installationScope accessScope = iota
	// teamScope means that the handler filters its response, or that the check covers every account concerned.
	teamScope
)

// permissionCheck reports whether the caller may make a request, and describes the permission that it requires.
type permissionCheck func(c Caller, request any) (allowed bool, requirement string)

// accessRules has the rule for each method of AdminService.
var accessRules = map[string]accessRule{
	// Reads.
	"GetAccount":             {teamScope, anyRole},
	"GetActivity":            {teamScope, anyRole},
	"GetApplication":         {teamScope, anyRole},
	"GetApplicationVersions": {teamScope, anyRole},
	"GetGroupDefinition":     {teamScope, anyRole},
	"GetReceiptKey":          {teamScope, anyRole},
	"GetResource":            {teamScope, anyRole},
	"GetStatus":              {teamScope, anyRole},
	"ListAccounts":           {teamScope, anyRole},
	"ListAgents":             {teamScope, anyRole},
	"ListApplicationHealth":  {teamScope, anyRole},
	"ListApplications":       {teamScope, anyRole},
	"ListAudit":              {teamScope, anyRole},
	"ListDynamicAccounts":    {teamScope, anyRole},
	"ListFreezes":            {teamScope, anyRole},
	"ListGroupProblems":      {teamScope, anyRole},
	"ListGroupValues":        {teamScope, anyRole},
	"ListGroups":             {teamScope, anyRole},
	"ListOperations":         {teamScope, anyRole},
	"ListOperationsModes":    {teamScope, anyRole},
	"ListReceipts":           {teamScope, anyRole},
	"ListRollouts":           {teamScope, anyRole},
	"ListTokens":             {teamScope, anyRole},
	"PreviewAccountRemoval":  {teamScope, anyRole},
	"SearchResources":        {teamScope, anyRole},
	"PreviewGroup":           {teamScope, anyRole}, // The handler authorizes a preview.
	"Diagnose":               {installationScope, anyRole},
	"ListWaves":              {installationScope, anyRole},
	"PlanMigration":          {installationScope, anyRole},

	// Accounts. A diff changes nothing, but it shows the content of resources.
	"DiffManifests":         {teamScope, accountManager((*adminv1.DiffManifestsRequest).GetAccount)},
	"Execute":               {teamScope, accountManager((*adminv1.ExecuteRequest).GetAccount)},
	"AcknowledgeAccount":    {teamScope, accountManager((*adminv1.AcknowledgeAccountRequest).GetName)},
	"PauseAccount":          {teamScope, accountManager((*adminv1.PauseAccountRequest).GetName)},
	"ReleaseAccount":        {teamScope, accountManager((*adminv1.ReleaseAccountRequest).GetName)},
	"RemoveAccount":         {teamScope, accountManager((*adminv1.RemoveAccountRequest).GetName)},
	"ResumeAccount":         {teamScope, accountManager((*adminv1.ResumeAccountRequest).GetName)},
	"ResyncAccount":         {teamScope, accountManager((*adminv1.ResyncAccountRequest).GetName)},
	"FreezeAccounts":        {teamScope, patternManager((*adminv1.FreezeAccountsRequest).GetPatterns)},
	"UnfreezeAccounts":      {teamScope, patternManager((*adminv1.UnfreezeAccountsRequest).GetPatterns)},
	"ChangeDynamicAccounts": {teamScope, patternManager((*adminv1.ChangeDynamicAccountsRequest).GetNames)},
	"PutDynamicAccounts":    {teamScope, patternManager(definitionNames)},
	"SetOperationsMode":     {teamScope, forRequest(canSetOperationsMode)},
	"CreateToken":           {teamScope, forRequest(canCreateToken)},
	"RevokeToken":           {teamScope, forRequest(canRevokeToken)},
	"ApplyMigration":        {installationScope, forRequest(canApplyMigration)},
	"RollbackMigration":     {installationScope, forRequest(canRollBackMigration)},

	// Groups.
	"SetGroup":        {teamScope, forRequest(canSetGroup)},
	"DeleteGroup":     {teamScope, groupManager((*adminv1.DeleteGroupRequest).GetName)},
	"AbortRollouts":   {teamScope, groupManager((*adminv1.AbortRolloutsRequest).GetGroup)},
	"GetGroupDrift":   {teamScope, groupManager((*adminv1.GetGroupDriftRequest).GetGroup)},
	"RollBackRollout": {teamScope, groupManager((*adminv1.RollBackRolloutRequest).GetGroup)},
	"SyncGroup":       {teamScope, groupManager((*adminv1.SyncGroupRequest).GetGroup)},

	// The installation.
	"AllowClusterMove":       {installationScope, operatorOnly},
	"AllowReplacement":       {installationScope, operatorOnly},
	"DisconnectAgent":        {installationScope, operatorOnly},
	"GetSupport":             {installationScope, operatorOnly},
	"IssuePluginCertificate": {installationScope, operatorOnly},
	"PlanAgentUpgrade":       {installationScope, operatorOnly},
	"ReleaseGroups":          {installationScope, operatorOnly},
	"ReplaceAuthority":       {installationScope, operatorOnly},
	"RotateKey":              {installationScope, operatorOnly},
	"SetLogLevel":            {installationScope, operatorOnly},
	"UpgradeAgent":           {installationScope, operatorOnly},
}

// findAccessRule returns the rule for a procedure. The rule for an unknown procedure denies every role.
func findAccessRule(procedure string) accessRule {
	method, isAdmin := strings.CutPrefix(procedure, "/"+adminv1connect.AdminServiceName+"/")
	if rule, found := accessRules[method]; isAdmin && found {
		return rule
	}
	return accessRule{installationScope, func(Caller, any) (bool, string) { return false, noRuleMessage }}
}

func anyRole(Caller, any) (bool, string) { return true, "" }

func operatorOnly(c Caller, _ any) (bool, string) { return c.IsOperator(), OperatorRequiredMessage }

// forRequest adapts a check for one type of request. The result denies requests of any other type.
func forRequest[R any](check func(Caller, R) (bool, string)) permissionCheck {
	return func(c Caller, request any) (bool, string) {
		if r, ok := request.(R); ok {
			return check(c, r)
		}
		return false, noRuleMessage
	}
}

func accountManager[R any](name func(R) string) permissionCheck {
	return forRequest(func(c Caller, r R) (bool, string) {
		return c.CanManage(name(r)), fmt.Sprintf("account %q: this action requires the operator role, "+
			"or the team-manager or account-manager role for the account", name(r))
	})
}

func patternManager[R any](patterns func(R) []string) permissionCheck {
	return forRequest(func(c Caller, r R) (bool, string) { return c.CanGrant(patterns(r)), patternPermissionMessage })
}

// groupManager checks only the permission on the group's name. The caller also needs permission on the group's members,
// which the request does not list. The handler checks that with groupapi.GroupsHandler.Authorize.
func groupManager[R any](name func(R) string) permissionCheck {
	return forRequest(func(c Caller, r R) (bool, string) { return c.CanManage(name(r)), GroupPermissionMessage })
}

func canSetGroup(c Caller, r *adminv1.SetGroupRequest) (bool, string) {
	name, accounts := groupNameAndAccounts(r)
	return c.IsOperator() || len(accounts) > 0 && c.CanGrant(append(accounts, name)), GroupPermissionMessage
}

func canSetOperationsMode(c Caller, r *adminv1.SetOperationsModeRequest) (bool, string) {
	return c.CanGrant([]string{r.GetPattern()}), patternPermissionMessage
}

func canCreateToken(c Caller, r *adminv1.CreateTokenRequest) (bool, string) {
	if r.GetRole() != "" {
		return operatorOnly(c, r)
	}
	return c.CanGrant(r.GetAccounts()), patternPermissionMessage
}

// canRevokeToken allows every manager. The handler checks that the token is for the manager's own accounts.
func canRevokeToken(c Caller, _ *adminv1.RevokeTokenRequest) (bool, string) {
	return c.isOperatorOrManager(), TokenPermissionMessage
}

func canApplyMigration(c Caller, r *adminv1.ApplyMigrationRequest) (bool, string) {
	if len(r.GetScope().GetApprove()) > 0 {
		return operatorOnly(c, r)
	}
	return !c.ActsForTeam() && c.CanGrant(r.GetScope().GetAccounts()), migrationPermissionMessage
}

// canRollBackMigration allows every manager to name a whole wave. A wave can contain accounts of several managers, so
// the handler checks the permission for each account.
func canRollBackMigration(c Caller, r *adminv1.RollbackMigrationRequest) (bool, string) {
	if len(r.GetApprove()) > 0 {
		return operatorOnly(c, r)
	}
	isWholeWave := r.GetWave() != 0 && len(r.GetAccounts()) == 0
	return !c.ActsForTeam() && (isWholeWave && c.isOperatorOrManager() || c.CanGrant(r.GetAccounts())),
		migrationPermissionMessage
}

func groupNameAndAccounts(r *adminv1.SetGroupRequest) (name string, accounts []string) {
	var g struct {
		Name     string
		Accounts []string
	}
	_ = json.Unmarshal([]byte(r.GetDefinition()), &g) // The handler rejects invalid JSON.
	return g.Name, g.Accounts
}

// definitionNames returns the name in each account definition, or "" for a definition without one.
func definitionNames(r *adminv1.PutDynamicAccountsRequest) (list []string) {
	for _, d := range r.GetDefinitions() {
		var named struct{ Name string }
		if json.Unmarshal([]byte(d), &named) != nil {
			named.Name = ""
		}
		list = append(list, named.Name)
	}
	return list
}
