// Follows a body while it is parsed. Only the push reader and RequestCheck do that, to save a pass.
// Other readers use BodyObject.
#pragma once
#include "base/json/json.hpp"
#include "http/parsing/request_check.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace queen::http {

/// A reader keeps the place in the document where it stands, and sees what stands there: a member's
/// name, a value, the begin and end of what it entered. What lies inside an array or object it does
/// not enter is passed over by counting what opens and closes. A verb that answers false stops the
/// parse; `stop` says why.
/// @thread one at a time
class BodyEvents : public json::Events {
public:
    /// The body outlives the parse.
    explicit BodyEvents(std::string_view body) : body_(body) {}
    enum class Scalar { null, string, other };

    bool null(std::size_t begin, std::size_t end) final {
        return skipping_ > 0 || scalar(bytes(begin, end), Scalar::null, {});
    }
    bool boolean(bool, std::size_t begin, std::size_t end) final {
        return skipping_ > 0 || scalar(bytes(begin, end), Scalar::other, {});
    }
    bool number(std::string_view, std::size_t begin, std::size_t end) final {
        return skipping_ > 0 || scalar(bytes(begin, end), Scalar::other, {});
    }
    bool string(std::string_view text, std::size_t begin, std::size_t end) final {
        return skipping_ > 0 || scalar(bytes(begin, end), Scalar::string, text);
    }
    bool key(std::string_view name) final {
        if (skipping_ == 0) {
            if (check_ != nullptr) {
                check_->member(name);
            }
            member(name);
        }
        return true;
    }
    bool begin_object(std::size_t begin) final {
        return goes_deeper() || (enter_object(begin) && entered(false));
    }
    bool end_object(std::size_t end) final {
        return skipping_ > 0 ? close(end) : leave_object() && left();
    }
    bool begin_array(std::size_t begin) final {
        return goes_deeper() || (enter_array(begin) && entered(true));
    }
    bool end_array(std::size_t end) final {
        return skipping_ > 0 ? close(end) : leave_array() && left();
    }

    /// Passes everything that the reader does not skip to `check`, which may be null.
    void observe(RequestCheck* check) noexcept { check_ = check; }

    std::optional<Error> error; ///< why the reader stopped the parse

protected:
    virtual void member(std::string_view name) = 0;
    /// `bytes` as sent; `text` is that of a string.
    virtual bool value(std::string_view bytes, Scalar kind, std::string_view text) = 0;
    /// An object or array begins: the reader's place moves into it, or it calls skip.
    virtual bool enter_object(std::size_t begin) = 0;
    virtual bool enter_array(std::size_t begin) = 0;
    virtual bool leave_object() = 0;
    virtual bool leave_array() = 0;
    /// An array or object ended that skip was called for.
    virtual void skipped(std::string_view bytes) = 0;

    bool skip(std::size_t begin) {
        skip_begin_ = begin;
        skipping_ = 1;
        return true;
    }
    bool stop(std::string text, Errc code = Errc::invalid_argument) {
        error = Error{code, std::move(text), {}};
        return false;
    }

private:
    std::string_view bytes(std::size_t begin, std::size_t end) const {
        return body_.substr(begin, end - begin);
    }
    bool scalar(std::string_view bytes, Scalar kind, std::string_view text) {
        if (check_ != nullptr) {
            check_->value(bytes, text);
        }
        return value(bytes, kind, text);
    }
    bool entered(bool array) {
        if (check_ != nullptr && skipping_ > 0) {
            check_->value({}, {});
        } else if (check_ != nullptr) {
            check_->enter(array);
        }
        return true;
    }
    bool left() {
        if (check_ != nullptr) {
            check_->leave();
        }
        return true;
    }
    bool goes_deeper() noexcept {
        skipping_ += skipping_ > 0 ? 1 : 0;
        return skipping_ > 0;
    }
    bool close(std::size_t end) {
        if (--skipping_ == 0) {
            skipped(bytes(skip_begin_, end));
        }
        return true;
    }

    const std::string_view body_;
    RequestCheck* check_ = nullptr;
    std::size_t skipping_ = 0; ///< open arrays and objects of a value that is passed over
    std::size_t skip_begin_ = 0;
};

} // namespace queen::http
