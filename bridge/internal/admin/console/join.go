package console

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/join"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/humantime"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// joinForm holds the fields of the "Add a cluster" form as the user entered them.
type joinForm struct {
	Account, Namespace, RBACLevel, InstallMethod, EnrollWithin string
	ReadRoles, WriteRoles, Labels                              string
	BridgeAddress, Registry, ImagePullSecret                   string
	BehindTLSProxy, OpenShift                                  bool

	// ErrorMessage is why the form was rejected, and InvalidField is the field that caused it.
	ErrorMessage, InvalidField string
	// NameConflictMessage describes an existing account or group that has the same name. The user must confirm the name
	// to continue.
	NameConflictMessage string
	// BridgeDefaults holds the bridge's settings, which apply to the form fields that the user leaves empty.
	BridgeDefaults *adminv1.GetStatusResponse
}

// formOption is one choice of a form field.
type formOption struct{ Value, Description string }

// manifestInstallMethod is the install method that applies a plain manifest.
const manifestInstallMethod = "kubectl"

// RBACLevelOptions returns the choices for the agent's RBAC level.
func (joinForm) RBACLevelOptions() []formOption {
	return []formOption{{"deploy", "View the cluster, and deploy workloads and related resources"},
		{"view", "Read-only access to the cluster"}, {"admin", "Full access to the cluster"}}
}

// InstallMethodOptions returns the install methods.
func (joinForm) InstallMethodOptions() []formOption {
	return []formOption{{manifestInstallMethod, "One complete manifest to apply"},
		{"Helm", "A script that installs the chart from your registry"},
		{"kustomize", "A script that writes a kustomization and applies it"}}
}

// EnrollWithinOptions returns the choices for the enrollment window. The first is the default.
func (joinForm) EnrollWithinOptions() []formOption {
	return []formOption{{"1h", "1 hour"}, {"1d", "1 day"}, {"7d", "7 days"}}
}

// toAgent parses the form's text fields.
func (f joinForm) toAgent() (a join.Agent, err error) {
	a = join.Agent{Account: f.Account, Namespace: f.Namespace, RBACLevel: f.RBACLevel, BridgeAddress: f.BridgeAddress,
		BehindTLSProxy: f.BehindTLSProxy, Registry: f.Registry, ImagePullSecret: f.ImagePullSecret,
		OpenShift: f.OpenShift}
	if !slices.ContainsFunc(f.InstallMethodOptions(), func(o formOption) bool { return o.Value == f.InstallMethod }) {
		return a, &join.FieldError{Field: "method",
			Message: fmt.Sprintf("invalid install method %q: must be kubectl, Helm or kustomize", f.InstallMethod)}
	}
	window := cmp.Or(f.EnrollWithin, f.EnrollWithinOptions()[0].Value)
	if a.EnrollWithin, err = humantime.Parse(window); err != nil || a.EnrollWithin == 0 {
		return a, &join.FieldError{Field: "enroll-within",
			Message: fmt.Sprintf("invalid enrollment window %q: expected a duration such as 1h", window)}
	}
	if a.ReadRoles, a.WriteRoles, err = parsePermissions(f.ReadRoles, f.WriteRoles); err != nil {
		return a, err
	}
	var pairs []string
	for line := range strings.Lines(f.Labels) {
		if line = strings.TrimSpace(line); line != "" {
			pairs = append(pairs, line)
		}
	}
	a.Labels, err = join.ParseLabels(pairs)
	return a, err
}

func parsePermissions(readField, writeField string) (read, write []string, err error) {
	if read, err = parseRoles("read", readField); err != nil {
		return nil, nil, err
	}
	write, err = parseRoles("write", writeField)
	return read, write, err
}

// parseRoles parses a comma-separated list of roles in the same way as the CLI. A role can contain spaces. A quoted
// role can also contain commas.
func parseRoles(field, text string) ([]string, error) {
	reader := csv.NewReader(strings.NewReader(text))
	reader.TrimLeadingSpace, reader.FieldsPerRecord = true, -1
	records, err := reader.ReadAll()
	if err != nil {
		return nil, &join.FieldError{Field: field, Message: fmt.Sprintf("invalid roles %q: separate roles with "+
			"commas, enclose a role that contains a comma or quote in double quotes, and double its quotes", text)}
	}
	return slices.Concat(records...), nil
}

// joinResultPage is the template data for the page that shows how to install the agent.
type joinResultPage struct {
	*join.Installation

	// SelectedScript is the install method that the user chose, and OtherScripts are the alternatives.
	SelectedScript join.Script
	OtherScripts   []join.Script
	// EnrollBy is when the enrollment window ends.
	EnrollBy time.Time
}

func newJoinResultPage(in *join.Installation, method string) joinResultPage {
	result := joinResultPage{Installation: in, EnrollBy: time.Now().Add(in.EnrollWithin)}
	for _, script := range in.Scripts {
		if script.Name == manifestInstallMethod {
			script.Text = in.Manifest
			script.Note = `save the manifest as agent.yaml, run "kubectl --context CONTEXT apply -f agent.yaml" with the target cluster's context, and delete the file`
		}
		if script.Name == method {
			result.SelectedScript = script
		} else {
			result.OtherScripts = append(result.OtherScripts, script)
		}
	}
	return result
}

// canAddAccounts reports whether the user's role allows adding at least some accounts.
func canAddAccounts(user identity.Identity) bool {
	return user.Role == identity.RoleOperator || user.Role.IsManager()
}

var errAddAccountForbidden = connect.NewError(connect.CodePermissionDenied,
	errors.New("adding a cluster requires the operator or account-manager role"))

func (c *Console) handleJoinForm(req *pageRequest) error {
	if !canAddAccounts(req.user) {
		return errAddAccountForbidden
	}
	return c.renderJoinForm(req, http.StatusOK,
		joinForm{Namespace: join.DefaultNamespace, RBACLevel: join.DefaultRBAC, InstallMethod: manifestInstallMethod})
}

func (c *Console) renderJoinForm(req *pageRequest, status int, f joinForm) error {
	r, err := c.api.GetStatus(req.Context(), &adminv1.GetStatusRequest{})
	if err != nil {
		return err
	}
	f.BridgeDefaults = r
	return c.render(req, status, "join", page{Title: "Add a cluster", ActiveTab: "join", DisableAutoRefresh: true,
		Body: f})
}

func (c *Console) handleJoin(req *pageRequest) error {
	if !canAddAccounts(req.user) {
		return c.auditDenial(req, "token.create", req.PostFormValue("account"), errAddAccountForbidden)
	}
	field := func(name string) string { return strings.TrimSpace(req.PostFormValue(name)) }
	f := joinForm{
		Account: field("account"), Namespace: cmp.Or(field("namespace"), join.DefaultNamespace),
		RBACLevel: cmp.Or(field("rights"), join.DefaultRBAC), InstallMethod: cmp.Or(field("way"), manifestInstallMethod),
		EnrollWithin: field("enroll-within"),
		ReadRoles:    field("read"), WriteRoles: field("write"), Labels: field("labels"),
		BridgeAddress: field("address"), Registry: field("registry"), ImagePullSecret: field("image-pull-secret"),
		BehindTLSProxy: field("proxied") != "", OpenShift: field("openshift") != "",
	}
	reject := func(err error) error {
		if invalid := (*join.FieldError)(nil); errors.As(err, &invalid) {
			f.InvalidField, f.ErrorMessage = invalid.Field, invalid.Message
			return c.renderJoinForm(req, http.StatusBadRequest, f)
		}
		f.ErrorMessage = errorMessage(err)
		return c.renderJoinForm(req, httpStatus(err), f)
	}
	agent, err := f.toAgent()
	if err != nil {
		return reject(err)
	}
	plan, err := join.Prepare(req.Context(), c.api, agent)
	if err != nil {
		return reject(err)
	}
	// The "confirmed" field holds the account name that the user confirmed. If the user then changes the name, the
	// confirmation no longer applies.
	if plan.Conflict != "" && field("confirmed") != f.Account {
		f.InvalidField, f.NameConflictMessage = "account", plan.Conflict
		return c.renderJoinForm(req, http.StatusConflict, f)
	}
	installation, err := plan.Enroll(req.Context(), c.api)
	if err != nil {
		return reject(err)
	}
	return c.render(req, http.StatusOK, "join_result",
		page{Title: "Add " + f.Account, ActiveTab: "join", DisableAutoRefresh: true,
			Body: newJoinResultPage(installation, f.InstallMethod)})
}

// handleJoinStatus shows whether an account's agent has connected.
func (c *Console) handleJoinStatus(req *pageRequest) error {
	name := req.URL.Query().Get("account")
	r, err := c.api.GetAccount(req.Context(), &adminv1.GetAccountRequest{Name: name})
	if connect.CodeOf(err) == connect.CodeNotFound {
		r, err = &adminv1.GetAccountResponse{Account: &adminv1.Account{Name: name}}, nil
	}
	if err != nil {
		return err
	}
	return c.render(req, http.StatusOK, "join_status", page{Title: name, ActiveTab: "join", Body: r.GetAccount()})
}
