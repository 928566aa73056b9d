package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"errors"
	"fmt"

	"bruit/golang/internal/core"
)

// Code is the kind of an error, with the number that it has in <bruit/error.h>.
type Code int

// The kinds of errors.
const (
	ErrInvalid     Code = C.BRUIT_EINVAL
	ErrNoMemory    Code = C.BRUIT_ENOMEM  // Config.MemoryMax is reached
	ErrClosed      Code = C.BRUIT_ECLOSED // the member is stopping, has left or was closed
	ErrBusy        Code = C.BRUIT_EBUSY
	ErrNotFound    Code = C.BRUIT_ENOENT
	ErrTooBig      Code = C.BRUIT_ETOOBIG
	ErrExists      Code = C.BRUIT_EEXIST
	ErrFormat      Code = C.BRUIT_EFORMAT
	ErrFull        Code = C.BRUIT_EFULL
	ErrTimeout     Code = C.BRUIT_ETIMEOUT // also matches context.DeadlineExceeded
	ErrRefused     Code = C.BRUIT_EREFUSED
	ErrUnreachable Code = C.BRUIT_EUNREACHABLE
	ErrReset       Code = C.BRUIT_ERESET
	ErrVersion     Code = C.BRUIT_EVERSION
	ErrKey         Code = C.BRUIT_EKEY
	ErrUnsupported Code = C.BRUIT_ENOSYS
	ErrIO          Code = C.BRUIT_EIO
	ErrRemote      Code = C.BRUIT_EREMOTE
	ErrChanged     Code = C.BRUIT_ECHANGED
	ErrUnsent      Code = C.BRUIT_EUNSENT // no other member has confirmed what a flush or a stop was to deliver

	// A member that is shut out returns these from reads that find nothing, and a revoked one also from writes.
	ErrExpired Code = C.BRUIT_EEXPIRED // its certificate, or one above it
	ErrRevoked Code = C.BRUIT_EREVOKED
)

func (c Code) Error() string { return "bruit: " + C.GoString(C.bruit_strerror(C.int(c))) }

// Is makes every timeout match context.DeadlineExceeded.
func (c Code) Is(target error) bool { return c == ErrTimeout && target == context.DeadlineExceeded }

// The headers' sentences for these codes speak of the C functions.
var plainTexts = map[Code]string{
	ErrInvalid:  "invalid argument",
	ErrNoMemory: "out of memory: raise Config.MemoryMax",
	ErrClosed:   "the member is stopping, has left or was closed: start a new one",
	ErrBusy:     "too many requests of this kind are running: try again later",
	ErrNotFound: "not found",
	ErrTooBig:   "too big",
}

func (c Code) text() string {
	if text, ok := plainTexts[c]; ok {
		return text
	}
	return C.GoString(C.bruit_strerror(C.int(c)))
}

// Error says which call failed, and why.
type Error struct {
	Op    string // such as "join"
	Code  Code   // 0 if the call's context was cancelled
	Why   string
	Cause error // the error of the context, the resolver or the operating system; may be nil
}

func (e *Error) Error() string { return "bruit: " + e.Op + ": " + e.Why }

// Unwrap returns the code and the cause.
func (e *Error) Unwrap() []error {
	var errs []error
	if e.Code != 0 {
		errs = append(errs, e.Code)
	}
	if e.Cause != nil {
		errs = append(errs, e.Cause)
	}
	return errs
}

// fail returns an error whose Op is set by inOp.
func fail(code Code, format string, arguments ...any) error {
	why := fmt.Errorf(format, arguments...)
	return &Error{Code: code, Why: why.Error(), Cause: errors.Unwrap(why)}
}

// whys replaces the general sentences of codes for one C function.
type whys map[Code]string

// check turns the result of a C function into an error.
func check(result C.int, texts whys) error {
	if result >= 0 {
		return nil
	}
	if why, ok := texts[Code(result)]; ok {
		return &Error{Code: Code(result), Why: why}
	}
	return &Error{Code: Code(result), Why: Code(result).text()}
}

// interrupted returns the error for a context that ended; state says what the call has done so far.
func interrupted(ctx context.Context, state string) error {
	err := &Error{Why: fmt.Sprintf("%s: %v", state, context.Cause(ctx)), Cause: errors.Join(ctx.Err(), context.Cause(ctx))}
	if ctx.Err() == context.DeadlineExceeded {
		err.Code = ErrTimeout
	}
	return err
}

// inOp names the call in which err happened.
func inOp(op string, err error) error {
	switch err := err.(type) {
	case *Error:
		named := *err
		named.Op = op
		return &named
	case Code:
		return &Error{Op: op, Code: err, Why: err.text()}
	case *core.Failure:
		return &Error{Op: op, Code: Code(err.Code), Why: err.Why}
	}
	return err
}

// reason is the buffer in which a C function explains its error.
type reason [512]C.char

func (why *reason) String() string { return C.GoString(&why[0]) }
