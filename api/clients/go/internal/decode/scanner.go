package decode

import (
	"encoding/json"
	"strings"
	"unicode/utf8"
)

const maxDepth = 200 // Values that are nested more deeply are left to encoding/json.

// A scanner validates JSON while it reads it. After a method has failed to read a value, the position is undefined.
type scanner struct {
	data            []byte
	position, depth int
}

// peek skips white space and returns the next byte, or 0 at the end.
func (s *scanner) peek() byte {
	for ; s.position < len(s.data); s.position++ {
		if c := s.data[s.position]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

func (s *scanner) atEnd() bool { return s.peek() == 0 && s.position == len(s.data) }

// accept consumes the next byte if it is c. Unlike delimiter, it does not skip white space.
func (s *scanner) accept(c byte) bool {
	found := s.position < len(s.data) && s.data[s.position] == c
	if found {
		s.position++
	}
	return found
}

func (s *scanner) acceptAny(set string) bool {
	return s.position < len(s.data) && strings.IndexByte(set, s.data[s.position]) >= 0 && s.accept(s.data[s.position])
}

func (s *scanner) delimiter(c byte) bool {
	found := s.peek() == c
	if found {
		s.position++
	}
	return found
}

// literal consumes the word if it comes next.
func (s *scanner) literal(word string) bool {
	found := s.peek() == word[0] && string(s.data[s.position:min(s.position+len(word), len(s.data))]) == word
	if found {
		s.position += len(word)
	}
	return found
}

func (s *scanner) digits() bool {
	start := s.position
	for s.position < len(s.data) && s.data[s.position]-'0' <= 9 {
		s.position++
	}
	return s.position > start
}

func (s *scanner) number() bool {
	s.accept('-')
	if !s.accept('0') && !s.digits() || s.accept('.') && !s.digits() {
		return false
	}
	if s.accept('e') || s.accept('E') {
		s.acceptAny("+-")
		return s.digits()
	}
	return true
}

// quoted returns the bytes between the quotes of a string, and whether they include an escape sequence.
func (s *scanner) quoted() (contents []byte, escaped, ok bool) {
	if !s.delimiter('"') {
		return nil, false, false
	}
	for data, start := s.data, s.position; ; escaped = true {
		end := s.position
		for end < len(data) && data[end] >= ' ' && data[end] != '"' && data[end] != '\\' {
			end++
		}
		if s.position = end; s.accept('"') {
			return data[start:end], escaped, true
		}
		if !s.accept('\\') || !s.escape() {
			return nil, false, false
		}
	}
}

func (s *scanner) escape() bool {
	if !s.accept('u') {
		return s.acceptAny(`"\/bfnrt`)
	}
	for i := 0; i < 4; i++ {
		if !s.acceptAny("0123456789abcdefABCDEF") {
			return false
		}
	}
	return true
}

// text returns the value of a string.
func (s *scanner) text() (string, bool) {
	start := s.position
	contents, escaped, ok := s.quoted()
	if !ok || !escaped && utf8.Valid(contents) {
		return string(contents), ok
	}
	var text string
	err := json.Unmarshal(s.data[start:s.position], &text)
	return text, err == nil
}

// sequence reads an array or an object. It calls item to read each element or field.
func (s *scanner) sequence(opening, closing byte, item func() bool) bool {
	if s.depth++; s.depth > maxDepth || !s.delimiter(opening) {
		return false
	}
	for more := s.peek() != closing; more; more = s.delimiter(',') {
		if !item() {
			return false
		}
	}
	s.depth--
	return s.delimiter(closing)
}

func (s *scanner) skipField() bool {
	_, _, ok := s.quoted()
	return ok && s.delimiter(':') && s.skip()
}

func (s *scanner) skip() bool {
	switch s.peek() {
	case '{':
		return s.sequence('{', '}', s.skipField)
	case '[':
		return s.sequence('[', ']', s.skip)
	case '"':
		_, _, ok := s.quoted()
		return ok
	case 'n', 't', 'f':
		return s.literal("null") || s.literal("true") || s.literal("false")
	}
	return s.number()
}

// raw returns the next value without the white space around it.
func (s *scanner) raw() ([]byte, bool) {
	s.peek()
	start := s.position
	ok := s.skip()
	return s.data[start:s.position], ok
}
