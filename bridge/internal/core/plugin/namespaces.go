package plugin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxListedNamespaces limits the size of a ListNamespaces response.
const maxListedNamespaces = 500_000

// ListNamespaces returns what serveNamespaces would return for each account. It omits the accounts for which
// serveNamespaces would fail, and those that do not fit into the response.
func (s *Server) ListNamespaces(context.Context, *connect.Request[clouddriverv1.ListNamespacesRequest]) (
	*connect.Response[clouddriverv1.ListNamespacesResponse], error) {
	all, _ := s.opts.Accounts.List()
	response, remaining := &clouddriverv1.ListNamespacesResponse{}, maxListedNamespaces
	for _, a := range all {
		if names := a.ClusterInfo.GetNamespaces(); len(names) > 0 && len(names) <= remaining {
			remaining -= len(names)
			response.Accounts = append(response.Accounts,
				&clouddriverv1.AccountNamespaces{Name: a.Declaration.GetName(), Namespaces: names})
		}
	}
	return connect.NewResponse(response), nil
}

// isNamespaceList reports whether op lists all namespaces. Clouddriver sends this request for each account at load time
// and in its health check.
//
// A failure of this request is never marked as retryable. Clouddriver repeats the request after 30s anyway, and a
// backoff for each account would delay its startup.
func isNamespaceList(op *linkv1.Operation) bool {
	l := op.GetList()
	return l != nil && len(l.GetKinds()) == 1 && l.GetLabelSelector() == "" && l.GetFieldSelector() == "" &&
		(l.GetKinds()[0] == "namespace" || l.GetKinds()[0] == "namespaces" || l.GetKinds()[0] == "ns")
}

// serveNamespaces responds with the namespaces that an agent last reported, however old they are. If no agent has ever
// reported any, it fails immediately, because Clouddriver would interpret an empty list as an account without
// namespaces.
func serveNamespaces(a call.Account, op *linkv1.Operation, out *frameWriter) commandResult {
	r := commandResult{op: op, outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}
	if len(a.ClusterInfo.GetNamespaces()) == 0 {
		reason := cmp.Or(a.ClusterInfo.GetProblem(), "the agent has not reported the cluster's namespaces yet")
		r.outcome, r.err = nil, &notStartedError{fmt.Errorf("account %q: %s", a.Declaration.GetName(), reason)}
		return r
	}
	type meta struct {
		Name string `json:"name"`
	}
	type namespace struct {
		APIVersion string `json:"apiVersion"`
		Kind       string `json:"kind"`
		Metadata   meta   `json:"metadata"`
	}
	items := make([]namespace, 0, len(a.ClusterInfo.GetNamespaces()))
	for _, name := range a.ClusterInfo.GetNamespaces() {
		items = append(items, namespace{APIVersion: "v1", Kind: "Namespace", Metadata: meta{Name: name}})
	}
	body, err := json.MarshalIndent(map[string]any{"apiVersion": "v1", "items": items, "kind": "List",
		"metadata": map[string]any{"resourceVersion": ""}}, "", "    ")
	if err == nil {
		_, err = out.Write(append(body, '\n'))
	}
	r.err = err
	return r
}
