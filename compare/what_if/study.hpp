// The answer to one `queen-bench what-if`, and the sentences that every report format shows.
#pragma once
#include "what_if/fewest_slots.hpp"

namespace queen::bench::what_if {

struct Alternative {
    std::string label; ///< "now", or the text of its --try
    Prediction prediction;
    std::string placement{}; ///< its source and options, if that source has chosen workers
    std::optional<FewestSlots> fewest{};
    std::vector<TargetWait> targets{}; ///< if they decide; see states_purpose()
};

struct Study {
    std::string queue, summary;
    SelfCheck self_check{};
    std::string no_winner{}; ///< why none may be named; empty if one may
    std::vector<std::string> assumptions{}, warnings{};
    std::vector<Alternative> alternatives{}; ///< the present set-up first

    const Alternative& present() const { return alternatives.front(); }
    /// The listed customers, with the most jobs first.
    std::vector<std::string> customers() const;
};

/// The name of a listed customer in a table or a sentence.
std::string shown_customer(const std::string& name);

struct Comparison {
    std::string outcome; ///< better, worse, trade_off, no_difference or undecided
    std::string verdict;
    std::string effects{}; ///< who gains and who loses
};
/// Compares with the present set-up.
Comparison compare(const Study& study, const Alternative& alternative);

} // namespace queen::bench::what_if
