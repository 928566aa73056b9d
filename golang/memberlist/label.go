// Labels, for transports that serve several clusters on one port. A labelled datagram or stream begins with
//
//	244 | length, 1 to 255 | label

package memberlist

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
)

// LabelMaxSize limits Config.Label, in bytes.
const LabelMaxSize = 255

const labelMark = 244

// AddLabelHeaderToPacket returns the datagram with the label in front. An empty label adds nothing.
func AddLabelHeaderToPacket(datagram []byte, label string) ([]byte, error) {
	switch size := len(label); {
	case size > LabelMaxSize:
		return nil, fmt.Errorf("label %q is too long", label)
	case size > 0:
		return bytes.Join([][]byte{{labelMark, byte(size)}, []byte(label), datagram}, nil), nil
	}
	return datagram, nil
}

// AddLabelHeaderToStream writes the label to a new stream. An empty label writes nothing.
func AddLabelHeaderToStream(conn net.Conn, label string) error {
	header, err := AddLabelHeaderToPacket(nil, label)
	if len(header) > 0 {
		_, err = conn.Write(header)
	}
	return err
}

// RemoveLabelHeaderFromPacket splits a datagram into its rest and its label, which is empty if there is none.
func RemoveLabelHeaderFromPacket(datagram []byte) (rest []byte, label string, err error) {
	if !bytes.HasPrefix(datagram, []byte{labelMark}) {
		return datagram, "", nil
	}
	input := bytes.NewBuffer(datagram[1:])
	if label, err = readLabel(input, "packet"); err != nil {
		return nil, "", err
	}
	return input.Bytes(), label, nil
}

// RemoveLabelHeaderFromStream reads the label of a new stream, if it has one, and returns the connection from which
// to read the rest. An error leaves conn open.
func RemoveLabelHeaderFromStream(conn net.Conn) (net.Conn, string, error) {
	// A writer on a net.Pipe waits until all of its bytes are read, so this takes more than the first.
	start := make([]byte, 4096)
	size, err := io.ReadAtLeast(conn, start, 1)
	if err != nil && err != io.EOF {
		return nil, "", err
	}
	start, isLabelled := bytes.CutPrefix(start[:size], []byte{labelMark})
	rest := &resumedConn{conn, io.MultiReader(bytes.NewReader(start), conn)}
	if !isLabelled {
		return rest, "", nil
	}
	label, err := readLabel(rest, "stream")
	if err != nil {
		return nil, "", err
	}
	return rest, label, nil
}

// readLabel reads what follows the mark. medium names the input in an error.
func readLabel(input io.Reader, medium string) (string, error) {
	var size [1]byte
	_, err := io.ReadFull(input, size[:])
	label := make([]byte, size[0])
	if err == nil {
		_, err = io.ReadFull(input, label)
	}
	switch {
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return "", fmt.Errorf("cannot decode label; %s has been truncated", medium)
	case err == nil && len(label) == 0:
		return "", errors.New("label header cannot be empty when present")
	}
	return string(label), err
}

// resumedConn is a connection whose input begins with bytes that were read too early.
type resumedConn struct {
	net.Conn
	input io.Reader
}

func (c *resumedConn) Read(buffer []byte) (int, error) { return c.input.Read(buffer) }
