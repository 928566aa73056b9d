// Package seed turns the names of seeds into addresses. It takes the forms of bruit_uv_join_names().
package seed

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode/utf16"
)

const (
	rangeMax    = 256              // BRUIT_PORT_RANGE_MAX
	listSizeMax = 256 << 10        // 4,096 lines of 64 bytes
	patience    = 30 * time.Second // for a file or command; the tools of the clouds take a few seconds
)

// Resolver looks up seeds.
type Resolver struct {
	Port      uint16 // for hosts without one
	LastPort  uint16 // if those mean a range of ports; else 0
	IsTrusted bool   // admits files and commands

	OnRange func(first, last uint16) // Lookup calls it for each range of ports, on its goroutine
}

// Check refuses a seed that can never be looked up.
func (r Resolver) Check(seed string) error {
	scheme, rest, hasScheme := strings.Cut(seed, "://")
	switch {
	case !hasScheme:
		_, _, _, err := r.split(seed)
		return err
	case scheme != "srv" && scheme != "file" && scheme != "exec":
		return errors.New("write host, host:port, srv://NAME, file://PATH or exec://COMMAND")
	case scheme != "srv" && !r.IsTrusted:
		return errors.New("files and commands need Config.TrustSeeds")
	case rest == "":
		return errors.New("nothing follows " + seed)
	}
	return nil
}

// IsLiteral reports whether the seed is an IP address, with or without a port.
func (r Resolver) IsLiteral(seed string) bool {
	host, _, _, _ := r.split(seed)
	_, err := netip.ParseAddr(host)
	return err == nil && !strings.Contains(seed, "://")
}

// Lookup returns the addresses of a seed: at least one, or an error. With both, there may be more addresses.
func (r Resolver) Lookup(ctx context.Context, seed string) ([]netip.AddrPort, error) {
	if err := r.Check(seed); err != nil {
		return nil, err
	}
	if name, ok := strings.CutPrefix(seed, "srv://"); ok {
		return r.lookupService(ctx, name)
	}
	if path, ok := strings.CutPrefix(seed, "file://"); ok {
		return r.lookupList(ctx, readFile, path)
	}
	if command, ok := strings.CutPrefix(seed, "exec://"); ok {
		return r.lookupList(ctx, runCommand, command)
	}
	host, port, last, _ := r.split(seed)
	addrs, err := LookupHost(ctx, host, port)
	if err == nil && !r.IsLiteral(seed) {
		err = confirmNoIPv4(ctx, host, addrs)
	}
	if last != 0 {
		r.OnRange(port, last)
	}
	for hosts := addrs; port < last; port++ { // the low ports first, since workers take those
		for _, addr := range hosts {
			addrs = append(addrs, netip.AddrPortFrom(addr.Addr(), port+1))
		}
	}
	return addrs, err
}

var errNoAddress = errors.New("it lists no address")

// IsAnswer reports whether a lookup that ended with err has told which addresses there are, be it that there are none.
func IsAnswer(err error) bool {
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return dns.IsNotFound
	}
	return err == nil || errors.Is(err, errNoAddress) || errors.Is(err, os.ErrNotExist)
}

// split takes "host", "host:port" or "host:port-last" apart, and drops a "NAME/" before them.
func (r Resolver) split(seed string) (host string, port, last uint16, err error) {
	if seed, last, err = SplitRange(seed[strings.LastIndexByte(seed, '/')+1:]); err != nil {
		return "", 0, 0, err
	}
	host, port, err = SplitHost(seed, r.Port)
	if host == strings.Trim(seed, "[]") {
		last = r.LastPort
	}
	switch {
	case err == nil && host == "":
		err = errors.New("the host name is empty")
	case err == nil && port == 0:
		err = errors.New("the port is not a number from 1 to 65535")
	}
	return host, port, last, err
}

// SplitRange makes "host:7946" and 7953 of "host:7946-7953". Any other text stays as it is, with the last port 0.
func SplitRange(text string) (string, uint16, error) {
	colon := strings.LastIndexByte(text, ':')
	low, high, hasDash := strings.Cut(text[colon+1:], "-")
	first, err := strconv.ParseUint(low, 10, 16)
	if colon < 0 || !hasDash || err != nil {
		return text, 0, nil
	}
	last, err := strconv.ParseUint(high, 10, 16)
	if err != nil || first == 0 || last < first || last-first >= rangeMax {
		return "", 0, errors.New("write a range of at most 256 ports, the lowest first, such as 7946-7953")
	}
	return text[:colon+1] + low, uint16(last), nil
}

// SplitHost takes "host", "host:port", "[v6]", "[v6]:port" or a bare IPv6 address apart.
func SplitHost(text string, defaultPort uint16) (string, uint16, error) {
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		return text[1 : len(text)-1], defaultPort, nil
	}
	if !strings.HasPrefix(text, "[") && strings.Count(text, ":") != 1 {
		return text, defaultPort, nil
	}
	host, digits, err := net.SplitHostPort(text)
	if err != nil {
		return "", 0, err
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return "", 0, errors.New("the port is not a number from 1 to 65535")
	}
	return host, uint16(port), nil
}

// LookupHost returns the addresses of a host name or IP address: at least one, or an error.
func LookupHost(ctx context.Context, host string, port uint16) ([]netip.AddrPort, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(ip.Unmap(), port)}, nil
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	err = confirmAbsence(ctx, host, err, askIPv4, askIPv6)
	addrs := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip.Unmap(), port)
	}
	return addrs, err
}

func (r Resolver) lookupService(ctx context.Context, name string) ([]netip.AddrPort, error) {
	_, records, err := net.DefaultResolver.LookupSRV(ctx, "", "", name)
	if len(records) == 0 && err != nil {
		return nil, confirmAbsence(ctx, name, err, askSRV)
	}
	targets := make([]string, len(records))
	for i, record := range records {
		targets[i] = net.JoinHostPort(record.Target, strconv.Itoa(int(record.Port)))
	}
	return r.lookupAll(ctx, targets)
}

func (r Resolver) lookupList(ctx context.Context, read func(context.Context, string) ([]byte, error),
	source string) ([]netip.AddrPort, error) {
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	list, err := read(limited, source)
	if err != nil {
		return nil, err
	}
	text := decodeText(list)
	if strings.ContainsRune(text, 0) {
		return nil, errors.New("it has a zero byte: save it as UTF-8")
	}
	var words []string
	for _, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		words = append(words, strings.Fields(strings.ReplaceAll(line, ",", " "))...)
	}
	r.IsTrusted = false // a list may not name further files or commands
	return r.lookupAll(ctx, words)
}

// decodeText is the agent's src/text/decode.c for programs without cgo. A byte order mark becomes a line break.
func decodeText(raw []byte) string {
	text := string(raw)
	order := map[string]binary.ByteOrder{"\xff\xfe": binary.LittleEndian, "\xfe\xff": binary.BigEndian}[text[:min(2, len(text))]]
	if order != nil {
		units := make([]uint16, len(raw)/2)
		for i := range units {
			units[i] = order.Uint16(raw[2*i:])
		}
		text = string(utf16.Decode(units))
	}
	return strings.NewReplacer("\ufeff", "\n", "\r", "\n").Replace(text)
}

// lookupAll fails if no name has an address, and beside the addresses if one has got no answer.
func (r Resolver) lookupAll(ctx context.Context, names []string) ([]netip.AddrPort, error) {
	var addrs []netip.AddrPort
	failure := errNoAddress
	for _, name := range names {
		found, err := r.Lookup(ctx, name)
		if err != nil && IsAnswer(failure) { // a name without an answer may hide a cluster, so it is the one to report
			failure = fmt.Errorf("%q: %w", name, err)
		}
		addrs = append(addrs, found...)
	}
	if len(addrs) == 0 || isUnanswered(failure) {
		return addrs, failure
	}
	return addrs, nil
}

// readList stops with the context also if the writer of a pipe stays silent.
func readList(ctx context.Context, file *os.File) ([]byte, error) {
	defer file.Close()
	defer context.AfterFunc(ctx, func() { file.Close() })()
	list, err := io.ReadAll(io.LimitReader(file, listSizeMax+1))
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("it did not end in time: %w", ctx.Err())
	case len(list) > listSizeMax:
		return nil, errors.New("it has more than 256 KiB")
	}
	return list, err
}

func readFile(ctx context.Context, path string) ([]byte, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a FIFO must not block the open
	if err != nil {
		return nil, err
	}
	return readList(ctx, file)
}

func runCommand(ctx context.Context, text string) ([]byte, error) {
	output, input, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	command := exec.CommandContext(ctx, "/bin/sh", "-c", text)
	command.Stdout, command.Stderr = input, os.Stderr
	// The command has its own process group, so that a timeout ends a whole pipeline.
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
	err = command.Start()
	input.Close()
	if err != nil {
		output.Close()
		return nil, err
	}
	list, err := readList(ctx, output)
	if err != nil {
		cancel()
	}
	if status := command.Wait(); err == nil && status != nil {
		err = fmt.Errorf("the command failed: %w", status)
	}
	return list, err
}
