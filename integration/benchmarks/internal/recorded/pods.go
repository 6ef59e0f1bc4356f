// Package recorded renders the pods of fake clusters from pods that were recorded in a real cluster.
package recorded

import (
	"crypto/sha256"
	_ "embed"
	"encoding/binary"
	"encoding/hex"
	"hash/fnv"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/testenv/fakekube"
)

// recordedPods holds what a real API server sent while a real kubelet started the pods of testdata/deployments.yaml.
//
//go:embed testdata/pods.jsonl
var recordedPods string

// podValues is what distinguishes one state of one pod from the recording.
type podValues struct {
	fakekube.State

	app *fakekube.Application
	// appSeed and podSeed are the sources of the values that look random.
	appSeed, podSeed uint64
}

// podPart appends a part of a pod's JSON.
type podPart func(dst []byte, v *podValues) []byte

// podVariables matches the recorded values that differ between pods. The names of its groups are cases of newPodPart.
var podVariables = regexp.MustCompile(`(?P<namespace>recorded-namespace)|(?P<moniker>recorded-moniker)` +
	`|(?P<name>recorded-\w+-\w{6,10}-\w{5})|(?P<replicaSet>recorded-\w+-\w{6,10})|(?P<app>recorded-\w+)` +
	`|(?P<uid>[-\w]{36})","resourceVersion|":"(?P<version>\d+)","generation|(?P<owner>\w{8}(?:-\w{4}){3}-\w{12})` +
	`|(?P<image>127[.\d:]+/busybox)|sha256:(?P<digest>\w{64})|containerd://(?P<container>\w{64})` +
	`|(?:kube-api-access-|nodeName":")(?P<suffix>\w+)|10\.(?P<ip>\d+\.\d+)\.\d+|T(?P<time>\d\d:\d\d):\d\dZ`)

// newPodPart returns the replacement for a recorded value.
func newPodPart(variable, recorded string) podPart {
	seed := hashText(recorded)
	return func(dst []byte, v *podValues) []byte {
		switch variable {
		case "namespace":
			return append(dst, v.Namespace...)
		case "moniker":
			return append(dst, v.app.SpinnakerApplication...)
		case "name":
			return append(dst, v.Name...)
		case "replicaSet":
			return append(dst, v.app.ReplicaSet()...)
		case "app":
			return append(dst, v.app.Name...)
		case "uid":
			return append(dst, v.UID...)
		case "version":
			return strconv.AppendInt(dst, v.Version, 10)
		case "owner":
			return append(dst, v.app.ReplicaSetUID...)
		case "image":
			return append(append(dst, "registry.example.com/team/"...), v.app.Name...)
		case "digest":
			return appendRandomHex(dst, v.appSeed, len(recorded))
		case "container":
			return appendRandomHex(dst, v.podSeed+seed+uint64(v.Revision), len(recorded))
		case "suffix":
			return appendRandomHex(dst, v.podSeed+seed, len(recorded))
		case "ip":
			return strconv.AppendUint(append(strconv.AppendUint(dst, v.podSeed%256, 10), '.'), v.podSeed>>8%256, 10)
		case "time":
			return time.Unix(int64(v.podSeed>>32), 0).UTC().AppendFormat(dst, "15:04")
		}
		return append(dst, recorded...)
	}
}

// podTemplates returns the parts of each recorded state of each recorded pod.
var podTemplates = sync.OnceValue(func() (pods [][][]podPart) {
	states := map[string][][]podPart{}
	for line := range strings.Lines(recordedPods) {
		var parts []podPart
		end := 0
		for _, match := range podVariables.FindAllStringSubmatchIndex(line, -1) {
			i := 2 + slices.IndexFunc(match[2:], func(offset int) bool { return offset >= 0 })
			parts = append(parts, newPodPart("", line[end:match[i]]),
				newPodPart(podVariables.SubexpNames()[i/2], line[match[i]:match[i+1]]))
			end = match[i+1]
		}
		name := podVariables.FindString(line)
		states[name] = append(states[name], append(parts, newPodPart("", strings.TrimSpace(line[end:]))))
	}
	for _, name := range slices.Sorted(maps.Keys(states)) {
		pods = append(pods, states[name])
	}
	return pods
})

// Pod returns the template of an application's nth pod. The application determines the recorded pod. The
// template begins at the nth recorded state, and each change moves it to the next.
func Pod(a *fakekube.Application, n int) fakekube.Template {
	appSeed := hashText(a.ReplicaSetUID)
	states := podTemplates()[appSeed%uint64(len(podTemplates()))]
	return func(dst []byte, s fakekube.State) []byte {
		values := &podValues{State: s, app: a, appSeed: appSeed, podSeed: hashText(s.UID)}
		for _, part := range states[(n+s.Revision)%len(states)] {
			dst = part(dst, values)
		}
		return dst
	}
}

func hashText(text string) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(text))
	return hash.Sum64()
}

// appendRandomHex appends up to 64 digits that depend only on seed.
func appendRandomHex(dst []byte, seed uint64, digits int) []byte {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(nil, seed))
	return hex.AppendEncode(dst, sum[:])[:len(dst)+digits]
}

// Deployments is the YAML of the Deployments whose pods were recorded. Their image is the placeholder IMAGE.
//
//go:embed testdata/deployments.yaml
var Deployments string
