package bridge_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/admin/receipt"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// verifyChanges checks that the bridge reads everything that recordChanges stored.
func verifyChanges(t *testing.T, b *bridgetest.Bridge, d *storetest.DB, install string) {
	verifyGroups(t, b, install)
	verifyJournal(t, b, install)
	verifyReceipts(t, b, install)
	verifyFreezes(t, b, install)
	verifyDesiredState(t, b, install) // This and the following checks change the install.
	if !isBefore040(install) {
		verifyBoundToken(t, b, install)
		verifyUnfinishedWork(t, b, install)
	}
	if filepath.Base(install) != "0.2.0" {
		verifyRollouts(t, b, d, install) // 0.2.0 had no values or rollbacks.
	}
}

// verifyGroups compares each group's definition, members and last change.
func verifyGroups(t *testing.T, b *bridgetest.Bridge, install string) {
	var recorded, current adminv1.ListGroupsResponse
	readRecorded(t, install, "group-list.json", &recorded)
	callAdmin(t, b, "ListGroups", "{}", &current)
	for _, want := range recorded.GetGroups() {
		for _, got := range current.GetGroups() {
			if got.GetName() != want.GetName() {
				continue
			}
			checkBehind(t, install, want, got)
			got.Behind, want.Behind = nil, nil
			if filepath.Base(install) == "0.2.0" { // That release did not have these fields.
				got.EffectiveDefinition, got.CanManage, got.Freeze = "", false, ""
				if got.GetLast() != nil {
					got.Last.Id, got.Last.Reason = "", ""
				}
			}
			if waves := want.GetWaves(); isBefore040(install) && len(waves) > 0 && waves[0].GetSoakMs() == 0 {
				waves[0].SoakMs = 60_000 // The default soak also applies to existing groups.
			}
			if got.GetLast() == nil {
				continue
			}
			got.Last.Began = want.GetLast().GetBegan() // computed from the bridge's clock on each call
			if want.GetLast().GetState() == "running" {
				got.Last.Reason = want.GetLast().GetReason() // It has the time since the last heartbeat.
			}
			for account, problem := range want.GetLast().GetAccounts() {
				want.Last.Accounts[account] = afterRedaction(install, problem)
			}
		}
	}
	checkPreserved(t, recorded.GetGroups(), current.GetGroups(), (*adminv1.Group).GetName, nil)
}

// checkBehind compares which members of a group are behind. The advice depends on which agents are connected.
func checkBehind(t *testing.T, install string, recorded, current *adminv1.Group) {
	t.Helper()
	if !isBefore040(install) {
		if got, want := membersBehind(current), membersBehind(recorded); !slices.Equal(got, want) {
			t.Errorf("group %s: got the members %q behind, want %q", current.GetName(), got, want)
		}
		return
	}
	// These releases did not record which members received a deploy.
	behind := current.GetBehind()
	if current.GetLast().GetState() == "complete" && len(behind) == 0 || len(behind) > 0 && !behind[0].GetUnknown() {
		t.Errorf("group %s: got %v, want unknown members", current.GetName(), behind)
	}
}

// verifyJournal resumes each finished change. No agent is connected, so the response can only come from the journal's
// plan and from its encrypted command and output.
func verifyJournal(t *testing.T, b *bridgetest.Bridge, install string) {
	var journal []recordedCommand
	readRecorded(t, install, "group-journal.json", &journal)
	if len(journal) == 0 {
		t.Error("the recorded journal is empty")
	}
	for _, want := range journal {
		got := runCommand(t, b, want)
		want.Stderr = afterRedaction(install, want.Stderr)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("resumed change:\ngot  %+v\nwant %+v", got, want)
		}
	}
}

// verifyReceipts checks that the signing key is unchanged, that recorded and current receipts verify, and that the
// current receipts have all recorded fields.
func verifyReceipts(t *testing.T, b *bridgetest.Bridge, install string) {
	var recordedKey, currentKey adminv1.GetReceiptKeyResponse
	readRecorded(t, install, "receipt-key.json", &recordedKey)
	callAdmin(t, b, "GetReceiptKey", "{}", &currentKey)
	if currentKey.GetPublicKey() != recordedKey.GetPublicKey() {
		t.Errorf("receipt key = %s, want %s", currentKey.GetPublicKey(), recordedKey.GetPublicKey())
	}
	key, err := receipt.ParsePublicKey(recordedKey.GetPublicKey())
	must.NoError(t, err)
	verify := func(line string) (fields map[string]any) {
		must.NoError(t, receipt.Verify(line, key))
		must.NoError(t, json.Unmarshal([]byte(line), &fields))
		delete(fields, "signature")
		return fields
	}
	var recorded, current adminv1.ListReceiptsResponse
	readRecorded(t, install, "receipts.json", &recorded)
	callAdmin(t, b, "ListReceipts", "{}", &current)
	if got, want := len(current.GetReceipts()), len(recorded.GetReceipts()); got != want || want == 0 {
		t.Fatalf("got %d receipts, want %d and at least one", got, want)
	}
	for i, line := range recorded.GetReceipts() {
		got := verify(current.GetReceipts()[i])
		for field, want := range verify(line) {
			if field == "reason" {
				want = afterRedaction(install, fmt.Sprint(want))
			}
			if got[field] != want {
				t.Errorf("receipt %d: %s = %v, want %v", i, field, got[field], want)
			}
		}
	}
}

// verifyFreezes checks that the freezes are listed and enforced.
func verifyFreezes(t *testing.T, b *bridgetest.Bridge, install string) {
	var recorded, current adminv1.ListFreezesResponse
	readRecorded(t, install, "freeze-list.json", &recorded)
	callAdmin(t, b, "ListFreezes", "{}", &current)
	checkPreserved(t, recorded.GetFreezes(), current.GetFreezes(), (*adminv1.Freeze).GetPattern, nil)
	for _, freeze := range recorded.GetFreezes() {
		got := runCommand(t, b, recordedCommand{Account: strings.TrimSuffix(freeze.GetPattern(), "*"),
			Arguments: []string{"--namespace=shop", "scale", "deployment", "web", "--replicas=1"}})
		if got.ExitCode != 1 || !strings.Contains(got.Stderr, freeze.GetReason()) {
			t.Errorf("freeze %s is not enforced: %+v", freeze.GetPattern(), got)
		}
	}
}

// verifyDesiredState syncs a new member, which must receive the decrypted manifests that the release deployed.
func verifyDesiredState(t *testing.T, b *bridgetest.Bridge, install string) {
	var want recordedDesiredState
	readRecorded(t, install, "group-desired-state.json", &want)
	// A sync applies only objects that some member still runs.
	old := &bridgetest.FakeClusters{}
	connectFakeAgent(t, b, old.Handle, want.MemberPrefix+"old")
	for _, write := range want.Writes {
		if manifest, isApply := strings.CutPrefix(write, "apply "); isApply {
			old.Apply(t, want.MemberPrefix+"old", manifest)
		}
	}
	member, cluster := want.MemberPrefix+"new", &bridgetest.FakeClusters{}
	connectFakeAgent(t, b, cluster.Handle, member)
	turnOffSoak(t, b, want.Group)
	var response adminv1.SyncGroupResponse
	callAdmin(t, b, "SyncGroup", fmt.Sprintf(`{"group":%q,"accounts":[%q]}`, want.Group, member), &response)
	if got := cluster.SortedWrites(); !slices.Equal(got, want.Writes) {
		t.Errorf("synced:\ngot  %q\nwant %q\nresponse: %v", got, want.Writes, &response)
	}
	if !slices.Equal(response.GetOutdated(), want.Outdated) {
		t.Errorf("outdated resources = %q, want %q", response.GetOutdated(), want.Outdated)
	}
}

// turnOffSoak replaces the waves of a stored group, so that a test does not wait for a minute.
func turnOffSoak(t *testing.T, b *bridgetest.Bridge, name string) {
	var list adminv1.ListGroupsResponse
	callAdmin(t, b, "ListGroups", "{}", &list)
	for _, g := range list.GetGroups() {
		if g.GetName() != name {
			continue
		}
		definition, err := groupspec.DefinitionOf(g)
		must.NoError(t, err)
		definition.Waves = []groupspec.WaveDefinition{{Size: "1", Soak: "0s"}}
		request, err := definition.ToSetGroupRequest()
		must.NoError(t, err)
		callAdmin(t, b, "SetGroup", protojson.Format(request), &adminv1.SetGroupResponse{})
	}
}

// readRecorded decodes a JSON file of a recorded install.
func readRecorded(t *testing.T, install, file string, into any) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(install, file))
	must.NoError(t, err)
	if message, ok := into.(proto.Message); ok {
		must.NoError(t, protojson.Unmarshal(content, message))
		return
	}
	must.NoError(t, json.Unmarshal(content, into))
}
