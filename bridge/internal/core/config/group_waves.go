package config

import (
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
)

// decodeWaves decodes a list of waves. Each item is a size or a mapping.
func (r *decoder) decodeWaves(n *yaml.Node, path string) (waves []Wave) {
	if n.Kind != yaml.SequenceNode {
		r.decodeValue(n, path, "a list such as [1, 10%]", new([]string))
		return nil
	}
	items := r.listItems(n, path)
	for i, item := range items {
		isLast := i == len(items)-1
		switch {
		case item.Kind != yaml.ScalarNode:
			waves = append(waves, r.decodeWave(item, fmt.Sprintf("%s[%d]", path, i), isLast))
		case item.ShortTag() == "!!null", isLast && groupspec.IsAllMembers(item.Value):
			// An empty item adds no wave, and the last wave is implicit.
		default:
			waves = append(waves, r.decodeWaveSize(item, path, isLast))
		}
	}
	return waves
}

func (r *decoder) decodeWaveSize(n *yaml.Node, path string, isLast bool) Wave {
	size, err := groupspec.ParseWaveSize(n.Value, isLast)
	if err != nil {
		r.addProblem(n, path, "%v", err)
	}
	return size
}

// decodeWave decodes a wave that is written as a mapping.
func (r *decoder) decodeWave(n *yaml.Node, path string, isLast bool) (w Wave) {
	var selector groupspec.WaveSelector
	hasSize, earlierProblems := false, len(r.problems)
	r.decodeMapping(n, path, fieldDecoders{
		"size": func(path string, n *yaml.Node) {
			size := r.decodeWaveSize(n, path, isLast)
			w.Accounts, w.Share, hasSize = size.Accounts, size.Share, true
		},
		"accounts":      r.groupFieldDecoder(&selector.Accounts),
		"labels":        r.groupFieldDecoder(&selector.Labels),
		"maxConcurrent": r.groupFieldDecoder(&w.MaxConcurrent),
		"soak": func(path string, n *yaml.Node) {
			r.groupFieldDecoder(&w.Soak)(path, n)
			w.SkipSoak = w.Soak == 0
		},
	})
	if len(selector.Accounts) > 0 {
		r.validateAccountPatterns(n, path+".accounts", selector.Accounts)
	}
	hasSelector := len(selector.Accounts) > 0 || len(selector.Labels) > 0
	switch {
	case hasSelector && hasSize:
		r.addProblem(n, path, "size cannot be combined with accounts or labels; remove one of them")
	case hasSelector:
		w.Selector = &selector
	case !hasSize && len(r.problems) == earlierProblems:
		r.addProblem(n, path, `accounts, labels or size is required; use "size: all" for the remaining members`)
	}
	return w
}
