package main

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
)

// startDNS starts a server that resolves Services to their cluster IPs, and forwards nothing.
func startDNS() error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	config.QPS, config.Timeout = -1, 5*time.Second
	client, err := corev1.NewForConfig(config)
	if err != nil {
		return err
	}
	conn, err := net.ListenPacket("udp", nodeIP+":53")
	if err != nil {
		return err
	}
	go serveDNS(conn, client)
	return nil
}

func serveDNS(conn net.PacketConn, client corev1.ServicesGetter) {
	buffer := make([]byte, 1500)
	for {
		size, peer, err := conn.ReadFrom(buffer)
		if err != nil {
			return
		}
		var query dnsmessage.Message
		if query.Unpack(buffer[:size]) != nil || len(query.Questions) != 1 {
			continue
		}
		response := dnsmessage.Message{Questions: query.Questions,
			Header: dnsmessage.Header{ID: query.ID, Response: true, Authoritative: true, RecursionAvailable: true}}
		response.Answers, response.RCode = resolve(client, query.Questions[0])
		if packet, err := response.Pack(); err == nil {
			_, _ = conn.WriteTo(packet, peer) // The client retries.
		}
	}
}

func resolve(client corev1.ServicesGetter, question dnsmessage.Question) ([]dnsmessage.Resource, dnsmessage.RCode) {
	labels := strings.SplitN(strings.ToLower(question.Name.String()), ".", 3)
	if len(labels) != 3 || labels[2] != "svc.cluster.local." {
		return nil, dnsmessage.RCodeNameError
	}
	service, err := client.Services(labels[1]).Get(context.Background(), labels[0], metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, dnsmessage.RCodeNameError
	}
	if err != nil {
		return nil, dnsmessage.RCodeServerFailure
	}
	address, _ := netip.ParseAddr(service.Spec.ClusterIP)
	if question.Type != dnsmessage.TypeA || !address.Is4() {
		return nil, dnsmessage.RCodeSuccess
	}
	return []dnsmessage.Resource{{
		Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET, TTL: 5},
		Body:   &dnsmessage.AResource{A: address.As4()},
	}}, dnsmessage.RCodeSuccess
}
