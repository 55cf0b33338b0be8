#include "model/argument_filter.hpp"

#include "base/json/json.hpp"

#include <array>
#include <bitset>
#include <span>

namespace queen {
namespace {

/// Python writes the float 5 as 5.0, and JavaScript as 5.
std::string_view without_zero_fraction(std::string_view number) {
    if (!number.contains('.') || number.find_first_of("eE") != std::string_view::npos) {
        return number;
    }
    number = number.substr(0, number.find_last_not_of('0') + 1);
    return number.ends_with('.') ? number.substr(0, number.size() - 1) : number;
}

} // namespace

class ArgumentFilter::Visitor final : public json::Events {
public:
    explicit Visitor(const ArgumentFilter& filter)
        : conditions_(filter.conditions_), prefers_own_(filter.prefers_own_) {}

    std::optional<Match> result() {
        const bool is_call = task_ && has_args_;
        Met& met = is_call ? met_in_args_ : met_;
        if (met.paths.size() < conditions_.size() || (met.own & ~met.met_by_own).any()) {
            return std::nullopt;
        }
        return Match{is_call ? std::move(*task_) : "", std::move(met.paths)};
    }

    bool null(std::size_t /*begin*/, std::size_t /*end*/) override { return visit("null", false); }
    bool boolean(bool value, std::size_t /*begin*/, std::size_t /*end*/) override {
        return visit(value ? "true" : "false", false);
    }
    bool number(std::string_view text, std::size_t /*begin*/, std::size_t /*end*/) override {
        return visit(without_zero_fraction(text), true);
    }
    bool string(std::string_view value, std::size_t /*begin*/, std::size_t /*end*/) override {
        if (path_ == ".task") {
            task_ = value;
        }
        return visit(value, false);
    }
    bool key(std::string_view name) override {
        path_.resize(parents_.back());
        path_.append(1, '.').append(name);
        if (parents_.size() == 1) {
            in_args_ = name == "args";
            has_args_ = has_args_ || in_args_;
        }
        for (std::size_t i = 0; prefers_own_ && i < conditions_.size(); ++i) {
            for (Met* met : {&met_, &met_in_args_}) {
                met->own[i] = met->own[i] || met->is_own(path_, conditions_[i].name);
            }
        }
        return true;
    }
    bool begin_object(std::size_t /*begin*/) override {
        parents_.push_back(path_.size());
        return true;
    }
    bool end_object(std::size_t /*end*/) override {
        path_.resize(parents_.back());
        parents_.pop_back();
        return true;
    }
    bool begin_array(std::size_t /*begin*/) override { return true; }
    bool end_array(std::size_t /*end*/) override { return true; }

private:
    struct Met {
        void add(std::size_t condition, std::string_view path, std::string_view name) {
            const std::string_view shown = path.substr(path.empty() ? 0 : 1);
            if (!conditions.test(condition)) {
                conditions.set(condition);
                places.at(condition) = paths.size();
                paths.emplace_back(shown);
            }
            if (own.test(condition) && is_own(path, name)) {
                met_by_own.set(condition);
                paths.at(places.at(condition)) = shown;
            }
        }
        bool is_own(std::string_view path, std::string_view name) const {
            return !name.empty() && path.starts_with(root) && path.substr(root.size()) == name;
        }

        std::string_view root; ///< how the paths of the job's own arguments begin
        std::bitset<kMaxConditions> conditions{};
        std::bitset<kMaxConditions> own{}; ///< those whose name is such an argument
        std::bitset<kMaxConditions> met_by_own{};
        std::vector<std::string> paths{};
        std::array<std::size_t, kMaxConditions> places{}; ///< in `paths`
    };

    bool visit(std::string_view text, bool is_number) {
        for (std::size_t i = 0; i < conditions_.size(); ++i) {
            const std::string_view value = conditions_[i].value;
            if (text == (is_number ? without_zero_fraction(value) : value) &&
                is_at(conditions_[i].name)) {
                met_.add(i, path_, conditions_[i].name);
                if (in_args_) {
                    met_in_args_.add(i, path_, conditions_[i].name);
                }
            }
        }
        return true;
    }

    bool is_at(std::string_view name) const {
        return name.empty() || (path_.size() > name.size() && path_.ends_with(name) &&
                                path_[path_.size() - name.size() - 1] == '.');
    }

    std::span<const Condition> conditions_;
    bool prefers_own_;
    std::string path_;                 ///< a dot and the name, for each enclosing member
    std::vector<std::size_t> parents_; ///< the length of the path at each open object
    std::optional<std::string> task_;
    bool has_args_ = false, in_args_ = false;
    Met met_{.root = "."}, met_in_args_{.root = ".args."};
};

std::optional<ArgumentFilter::Match> ArgumentFilter::match(std::string_view payload) const {
    Visitor visitor(*this);
    return json::parse(payload, visitor) ? visitor.result() : std::nullopt;
}

} // namespace queen
