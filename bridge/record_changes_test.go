package bridge_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// plantedSecret is a Secret value that the fake API server quotes in an error. Release 0.2.0 stored such errors in
// plain text.
const plantedSecret = "PLANTED-SECRET-VALUE"

// recordedCommand is a kubectl command from Clouddriver, with the bridge's response.
type recordedCommand struct {
	Account   string   `json:"account"`
	Arguments []string `json:"arguments"`
	Stdin     string   `json:"stdin"`
	Execution string   `json:"execution,omitempty"`
	// Resume is the ID of a group's journal entry. A bridge replays the response of a finished change from that entry.
	Resume   string `json:"resume"`
	Stdout   string `json:"stdout"`
	Stderr   string `json:"stderr"`
	ExitCode int32  `json:"exitCode"`
}

// recordedDesiredState is what a sync applies to a new member of a group.
type recordedDesiredState struct {
	Group string `json:"group"`
	// MemberPrefix begins the name of an account that joins the group.
	MemberPrefix string `json:"memberPrefix"`
	// Writes are in the format of FakeClusters.SortedWrites.
	Writes   []string `json:"writes"`
	Outdated []string `json:"outdated"`
}

// recordChanges creates groups, deploys to them and freezes accounts. It saves what verifyChanges compares.
func recordChanges(t *testing.T, b *bridgetest.Bridge, folder string) {
	clusters := &bridgetest.FakeClusters{}
	clusters.SetReject(rejectRecordedApply)
	connectFakeAgent(t, b, clusters.Handle, "shop-1", "shop-2", "shop-3", "shop-test", "bank-1", "bank-2", "bank-3")
	for _, definition := range []string{
		`{"name":"shops","accounts":["shop-*"],"except":["shop-test"],"zones":["eu"],"labels":{"env":"prod"},` +
			`"waves":[1,"60%"],"maximumFailures":1,"skipAbsent":true,"awaitAbsent":"5s","settle":"90s"}`,
		`{"name":"banks","accounts":["bank-*"],"waves":[1,2]}`,
		`{"name":"vaults","accounts":["bank-*"],"waves":[1]}`,
	} {
		callAdmin(t, b, "SetGroup", fmt.Sprintf(`{"definition":%q}`, definition), &adminv1.SetGroupResponse{})
	}
	callAdmin(t, b, "ReleaseGroups", "{}", &adminv1.ReleaseGroupsResponse{})

	executions := 0
	run := func(exitCode int32, account, stdin, arguments string) recordedCommand {
		t.Helper()
		executions++ // A failed rollout would affect the later stages of the same execution.
		c := runCommand(t, b, recordedCommand{Account: account, Stdin: stdin, Arguments: strings.Fields(arguments),
			Execution: fmt.Sprint("01JRECORDED", executions)})
		if c.ExitCode != exitCode {
			t.Fatalf("want exit code %d: %+v", exitCode, c)
		}
		return c
	}
	manifest := func(apiVersion, kind, name, body string) string {
		return fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":%q,"namespace":"shop"},%s}`,
			apiVersion, kind, name, body)
	}
	const apply = "apply -o json -f -"
	secret := manifest("v1", "Secret", "database", `"stringData":{"password":"encrypted-at-rest"}`)
	deployment := manifest("apps/v1", "Deployment", "web", `"spec":{"replicas":0}`)
	overQuota := manifest("v1", "ConfigMap", "over-quota", `"data":{"size":"größe"}`)
	invalid := `"stringData":{"password":"` + plantedSecret + `"},"data":{"other":"not base64"}`
	journal := []recordedCommand{
		run(0, "shops", secret, apply),
		run(0, "shops", deployment, apply),
		run(0, "shops", "", "--namespace=shop scale deployment web --replicas=3"),
		run(0, "shops", manifest("v1", "ConfigMap", "patched", `"data":{"b":"1"}`), apply+" --server-side=true"),
		// A field that is added after a server-side apply leaves the manifest outdated.
		run(0, "shops", "", `--namespace=shop patch configMap patched --type merge --patch {"data":{"a":"2"}}`),
		run(0, "shops", overQuota, apply),                                  // partial
		run(1, "banks", overQuota, apply),                                  // stopped in wave 2 of 3
		run(1, "vaults", manifest("v1", "Secret", "x", invalid), apply),    // rejected by the dry run
		run(1, "vaults", manifest("v1", "Secret", "late", invalid), apply), // stopped after the dry run
	}
	for i := range journal {
		if journal[i].Resume == "" {
			t.Fatalf("the change is not in the journal: %+v", journal[i])
		}
		journal[i] = runCommand(t, b, journal[i])
	}
	writeJSON(t, filepath.Join(folder, "group-journal.json"), journal)
	writeJSON(t, filepath.Join(folder, "group-desired-state.json"), recordedDesiredState{
		Group: "shops", MemberPrefix: "shop-", Outdated: []string{"configmap/shop/patched"},
		Writes: slices.Sorted(slices.Values([]string{
			"apply " + secret, "apply " + deployment, "apply " + overQuota, "scale web to 3",
		})),
	})

	callAdmin(t, b, "FreezeAccounts", fmt.Sprintf(`{"patterns":["prod*","shop-test"],"until":%q,"reason":"year's end"}`,
		time.Now().AddDate(0, 0, 365).Format(time.RFC3339)), &adminv1.FreezeAccountsResponse{})
	run(1, "shop-test", deployment, apply) // frozen
	run(0, "shop-1", "", "--namespace=shop -o json get deployment web")
	run(1, "shop-1", manifest("v1", "Secret", "x", invalid), apply)
	b.WaitFor("the history has the last operation", func() bool { // rows are written in order
		var list adminv1.ListOperationsResponse
		callAdmin(t, b, "ListOperations", `{"account":"shop-1","outcome":"failed","mutations":true}`, &list)
		return len(list.GetOperations()) == 1
	})

	save := func(file, method, request string, response proto.Message) {
		t.Helper()
		writeFile(t, filepath.Join(folder, file), callAdmin(t, b, method, request, response))
	}
	save("operations.json", "ListOperations", `{"limit":1000}`, &adminv1.ListOperationsResponse{})
	save("group-list.json", "ListGroups", "{}", &adminv1.ListGroupsResponse{})
	save("freeze-list.json", "ListFreezes", "{}", &adminv1.ListFreezesResponse{})
	save("receipts.json", "ListReceipts", "{}", &adminv1.ListReceiptsResponse{})
	save("receipt-key.json", "GetReceiptKey", "{}", &adminv1.GetReceiptKeyResponse{})
}

// rejectRecordedApply returns the failures that recordChanges provokes.
func rejectRecordedApply(w bridgetest.Write) *linkv1.Failure {
	switch {
	case w.Name == "over-quota" && !w.IsDryRun && (w.Account == "shop-3" || w.Account == "bank-2"):
		return &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Forbidden", Code: 403,
			Message: `configmaps "over-quota" is forbidden: exceeded quota: resources`}
	case w.Name == "x", w.Name == "late" && !w.IsDryRun && w.Account == "bank-2":
		return &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Invalid", Code: 422,
			Message: fmt.Sprintf("The Secret %q is invalid: patch: Invalid value: %q: illegal base64 data",
				w.Name, `{"data":{"other":"not base64"},"stringData":{"password":"`+plantedSecret+`"}}`)}
	}
	return nil
}

// runCommand sends a command as Clouddriver's plugin does, and returns the command with the response filled in.
func runCommand(t *testing.T, b *bridgetest.Bridge, c recordedCommand) recordedCommand {
	t.Helper()
	plugin := b.PluginClient()
	request := connect.NewRequest(&clouddriverv1.ExecuteRequest{Account: c.Account, Arguments: c.Arguments,
		Stdin: []byte(c.Stdin), Resume: c.Resume, User: "ada", Execution: cmp.Or(c.Execution, "01JRECORDED")})
	stream, err := plugin.Execute(t.Context(), request)
	must.NoError(t, err)
	defer func() { _ = stream.Close() }()
	c.Stdout, c.Stderr, c.ExitCode = "", "", -1
	for stream.Receive() {
		frame := stream.Msg()
		c.Stdout += string(frame.GetStdout())
		c.Stderr += string(frame.GetStderr())
		if frame.GetResume() != "" {
			c.Resume = frame.GetResume()
		}
		if frame.GetExit() != nil {
			c.ExitCode = frame.GetExit().GetCode()
		}
	}
	must.NoError(t, stream.Err())
	return c
}

// callAdmin calls the admin API, decodes the response, and returns its JSON.
func callAdmin(t *testing.T, b *bridgetest.Bridge, method, request string, response proto.Message) string {
	t.Helper()
	code, body := b.Post("/fairlead.admin.v1.AdminService/"+method, request)
	if code != http.StatusOK {
		t.Fatalf("%s: %d %s", method, code, body)
	}
	must.NoError(t, protojson.Unmarshal([]byte(body), response))
	return body
}

func writeJSON(t *testing.T, file string, value any) {
	t.Helper()
	content, err := json.MarshalIndent(value, "", "  ")
	must.NoError(t, err)
	writeFile(t, file, string(content)+"\n")
}
