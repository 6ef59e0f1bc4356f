package peer

import (
	"context"
	"net"
	"slices"
)

// AdvertiseAddress returns the address at which other bridges can reach a listener. For a wildcard address, it prefers
// the interface that routes to the database. That route is loopback or a Unix socket if a proxy runs in the pod, and
// then it uses the pod's own address. It returns a loopback address only if the host has no other.
func AdvertiseAddress(ctx context.Context, listenAddress, databaseAddress string) (string, error) {
	host, port, err := net.SplitHostPort(listenAddress)
	if err != nil || !net.ParseIP(host).IsUnspecified() {
		return listenAddress, err
	}
	ip := routeSource(ctx, databaseAddress)
	if !ip.IsGlobalUnicast() {
		if ip, err = interfaceIP(); err != nil {
			return "", err
		}
	}
	return net.JoinHostPort(ip.String(), port), nil
}

// routeSource returns the local address of the route to an address, or nil.
func routeSource(ctx context.Context, address string) net.IP {
	// Dialing UDP sends no packet. It only looks up the route.
	route, err := (&net.Dialer{}).DialContext(ctx, "udp", address)
	if err != nil {
		return nil
	}
	defer route.Close()
	host, _, _ := net.SplitHostPort(route.LocalAddr().String())
	return net.ParseIP(host)
}

// interfaceIP returns the first routable address of the first interface that has one, or else the loopback address. A
// pod's primary interface is created before its others.
func interfaceIP() (net.IP, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	slices.SortFunc(interfaces, func(a, b net.Interface) int { return a.Index - b.Index })
	for _, candidate := range interfaces {
		if candidate.Flags&(net.FlagUp|net.FlagLoopback) != net.FlagUp {
			continue
		}
		addresses, err := candidate.Addrs()
		if err != nil {
			return nil, err
		}
		for _, address := range addresses {
			if network, ok := address.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
				return network.IP, nil
			}
		}
	}
	return net.IPv4(127, 0, 0, 1), nil
}
