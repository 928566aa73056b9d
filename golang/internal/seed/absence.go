package seed

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
)

// resolverConfig is a variable for tests.
var resolverConfig = "/etc/resolv.conf"

// A question is a single query for a name that ends with a dot.
type question func(ctx context.Context, absolute string) error

func askIPv4(ctx context.Context, absolute string) error {
	_, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", absolute)
	return err
}

func askIPv6(ctx context.Context, absolute string) error {
	_, err := net.DefaultResolver.LookupNetIP(ctx, "ip6", absolute)
	return err
}

func askSRV(ctx context.Context, absolute string) error {
	_, _, err := net.DefaultResolver.LookupSRV(ctx, "", "", absolute)
	return err
}

func isNotFound(err error) bool {
	var dns *net.DNSError
	return errors.As(err, &dns) && dns.IsNotFound
}

// confirmAbsence returns err, unless that says "does not exist" and a query for one form of the name does not. The
// resolver makes one error of all its queries, and the one that failed may have the cluster's addresses.
func confirmAbsence(ctx context.Context, name string, err error, questions ...question) error {
	if !isNotFound(err) {
		return err
	}
	for _, form := range absoluteForms(name) {
		for _, ask := range questions {
			if !isNotFound(ask(ctx, form)) {
				return &net.DNSError{Err: "temporary failure", Name: name, IsTemporary: true}
			}
		}
	}
	return err
}

func isUnanswered(err error) bool {
	var dns *net.DNSError
	return errors.As(err, &dns) && !dns.IsNotFound
}

// confirmNoIPv4 returns an error if a name with only IPv6 addresses may have others. With the addresses of one family,
// the resolver drops the failure of the other. Many name servers fail for IPv6 alone, so that is not asked again.
func confirmNoIPv4(ctx context.Context, name string, addrs []netip.AddrPort) error {
	for _, addr := range addrs {
		if addr.Addr().Is4() {
			return nil
		}
	}
	if err := askIPv4(ctx, name); err != nil && !isUnanswered(err) {
		return nil
	}
	return &net.DNSError{Err: "temporary failure", Name: name, IsTemporary: true}
}

// absoluteForms returns the name under each search domain, and as it is.
func absoluteForms(name string) []string {
	if strings.HasSuffix(name, ".") {
		return []string{name}
	}
	config, _ := os.ReadFile(resolverConfig) // without the file there are no search domains
	var domains, forms []string
	for _, line := range strings.Split(string(config), "\n") {
		if words := strings.Fields(line); len(words) > 0 && (words[0] == "search" || words[0] == "domain") {
			domains = words[1:]
		}
	}
	for _, domain := range domains {
		if domain = strings.Trim(domain, "."); domain != "" {
			forms = append(forms, name+"."+domain+".")
		}
	}
	return append(forms, name+".")
}
