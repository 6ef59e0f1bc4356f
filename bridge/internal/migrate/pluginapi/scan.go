package pluginapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// AccountScanner imports the accounts that are defined in Clouddriver as dynamic accounts, so that agents serve them.
// It is implemented by scan.Scanner.
type AccountScanner interface {
	// AccountSelection returns the settings that select which of Clouddriver's own accounts the plugin must hand over
	// to agents.
	// known is false until the dynamic accounts are loaded.
	AccountSelection() (c scan.AccountSelection, known bool)
	// TrackPluginConnection registers a connected plugin until done is called.
	TrackPluginConnection() (done func())
	// AccountSelectionChanged returns a channel that is closed when the result of AccountSelection changes and must be
	// sent to the plugin
	// again.
	AccountSelectionChanged() <-chan struct{}
	HandleAccountChange(ctx context.Context, name string, fresh bool) (taken bool, reason string, err error)
	// RecordPluginReport processes the account definitions and credentials from the plugin. It returns the paths of the
	// files that the plugin must still send, by account.
	RecordPluginReport(report scan.PluginReport) (missing map[string][]string)
}

// NoticeAccount handles the plugin's notification that an account in Clouddriver's storage was created, changed or
// deleted.
func (h *Handler) NoticeAccount(ctx context.Context,
	r *connect.Request[clouddriverv1.NoticeAccountRequest]) (*connect.Response[clouddriverv1.NoticeAccountResponse],
	error) {
	taken, reason, err := h.Scanner.HandleAccountChange(ctx, r.Msg.GetName(), r.Msg.GetFresh())
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(&clouddriverv1.NoticeAccountResponse{Taken: taken, Reason: reason}), nil
}

// ReportAccounts passes the definitions and credentials of Clouddriver's own accounts to the scanner. If two accounts
// have the same name, the first wins, as in Clouddriver.
func (h *Handler) ReportAccounts(_ context.Context,
	r *connect.Request[clouddriverv1.ReportAccountsRequest]) (*connect.Response[clouddriverv1.ReportAccountsResponse],
	error) {
	definitions := map[string][]byte{}
	for i, account := range r.Msg.GetAccounts() {
		name := account.GetFields()["name"].GetStringValue()
		if name == "" {
			return nil, connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("account %d has no name", i))
		}
		// json.Marshal sorts the keys, so equal definitions have equal encodings.
		content, err := json.Marshal(account.AsMap())
		if err != nil {
			// Omit err, because it may quote the definition.
			return nil, connect.NewError(connect.CodeInvalidArgument,
				errors.New("an account definition is not valid JSON"))
		}
		if definitions[name] == nil {
			definitions[name] = content
		}
	}
	credentials := map[string]scan.Credentials{}
	for _, c := range r.Msg.GetCredentials() {
		credentials[c.GetAccount()] = scan.Credentials{
			Context:    c.GetContext(),
			Kubeconfig: c.GetKubeconfig(),
			Files:      c.GetFiles(),
			Problem:    c.GetProblem(),
		}
	}
	missing := h.Scanner.RecordPluginReport(scan.PluginReport{
		Definitions:   definitions,
		Credentials:   credentials,
		FullReportSeq: r.Msg.GetSurvey(),
	})
	response := &clouddriverv1.ReportAccountsResponse{}
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		response.Missing = append(response.Missing,
			&clouddriverv1.MissingFiles{Account: name, Paths: missing[name]})
	}
	return connect.NewResponse(response), nil
}

// AccountSelection implements plugin.AccountSelector.
func (h *Handler) AccountSelection() *clouddriverv1.Capture {
	selection, isKnown := h.Scanner.AccountSelection()
	if !isKnown {
		return nil
	}
	return &clouddriverv1.Capture{
		Stored:     selection.StoredPatterns,
		Configured: selection.ConfiguredPatterns,
		Except:     selection.ExcludePatterns,
		Names:      selection.InterceptedAccounts,
		Referring:  selection.ExternalCredentialAccounts,
		Survey:     selection.FullReportSeq,
	}
}

// AccountSelectionChanged implements plugin.AccountSelector.
func (h *Handler) AccountSelectionChanged() <-chan struct{} {
	return h.Scanner.AccountSelectionChanged()
}

// TrackPluginConnection implements plugin.AccountSelector.
func (h *Handler) TrackPluginConnection() (done func()) { return h.Scanner.TrackPluginConnection() }
