package memberlist

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"
)

// A datagram and a trickling stream with the same bytes have the same label and rest, which give those bytes again.
func FuzzLabelHeader(f *testing.F) {
	longest := "\xf4\xff" + strings.Repeat("x", LabelMaxSize)
	for _, seed := range []string{"", "plain", "\xf4", "\xf4\x00x", "\xf4\x02a", "\xf4\x02abrest", longest} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		isLabelled := len(input) > 0 && input[0] == 244
		isBroken := isLabelled && (len(input) < 2 || input[1] == 0 || len(input) < 2+int(input[1]))
		rest, label, err := RemoveLabelHeaderFromPacket(input)
		trickle := &resumedConn{input: iotest.OneByteReader(bytes.NewReader(input))}
		conn, streamLabel, streamErr := RemoveLabelHeaderFromStream(trickle)
		if (err != nil) != isBroken || (streamErr != nil) != isBroken {
			t.Fatal(err, streamErr)
		}
		if isBroken {
			return
		}
		streamRest, _ := io.ReadAll(conn)
		if streamLabel != label || !bytes.Equal(streamRest, rest) || (label != "") != isLabelled {
			t.Fatalf("datagram %q %q, stream %q %q", label, rest, streamLabel, streamRest)
		}
		if again, err := AddLabelHeaderToPacket(rest, label); !bytes.Equal(again, input) {
			t.Fatal(again, err)
		}
	})
}

func TestStreamTakesOnlyALabelThatFits(t *testing.T) {
	near, far := net.Pipe()
	if AddLabelHeaderToStream(near, strings.Repeat("x", LabelMaxSize+1)) == nil {
		t.Fatal("an overlong label was accepted")
	}
	go AddLabelHeaderToStream(near, "blue")
	if _, label, err := RemoveLabelHeaderFromStream(far); label != "blue" {
		t.Fatal(label, err)
	}
}
