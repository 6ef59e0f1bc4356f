package faultnet

import "time"

// Faults describes the faults to inject. The zero value is a healthy network.
type Faults struct {
	// Cut resets open connections and rejects new ones.
	Cut bool `json:"cut,omitempty"`
	// DropUpstream discards data from clients, and DropDownstream discards data from targets. Connections stay open.
	DropUpstream   bool `json:"swallowUp,omitempty"`
	DropDownstream bool `json:"swallowDown,omitempty"`
	// Delay is the latency in each direction. As on a real network, the delays of consecutive chunks overlap.
	Delay time.Duration `json:"delay,omitempty"`
	// BytesPerSecond limits the bandwidth of each connection in each direction. Zero means unlimited.
	BytesPerSecond int `json:"bytesPerSecond,omitempty"`
	// LossRate is the fraction of chunks (0 to 1) that are delayed by RetransmitDelay, which defaults to 200 ms.
	LossRate        float64       `json:"loss,omitempty"`
	RetransmitDelay time.Duration `json:"stall,omitempty"`
	// IdleTimeout resets connections that have been idle for that long. NATTimeout instead silently discards all their
	// further data, as a NAT does when a mapping expires.
	IdleTimeout time.Duration `json:"idle,omitempty"`
	NATTimeout  time.Duration `json:"forget,omitempty"`
	// MaxAge closes connections that are older than that.
	MaxAge time.Duration `json:"age,omitempty"`
}

// Presets returns common faults by name.
func Presets() map[string]Faults {
	return map[string]Faults{
		"none":      {},
		"cut":       {Cut: true},
		"half-open": {DropUpstream: true, DropDownstream: true},
		"slow":      {Delay: 150 * time.Millisecond, BytesPerSecond: 128 << 10},
		"lossy":     {Delay: 20 * time.Millisecond, LossRate: 0.05},
		"aging":     {MaxAge: 30 * time.Second},
		"nat":       {NATTimeout: 5 * time.Second},
	}
}

func (f Faults) retransmitDelay() time.Duration {
	if f.RetransmitDelay > 0 {
		return f.RetransmitDelay
	}
	return 200 * time.Millisecond
}
