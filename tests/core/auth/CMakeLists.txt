queen_test_objects(queen_auth_tests
  SOURCES published_keys_test.cpp verifier_test.cpp
  DEPENDS queen_test_tokens queen::auth OpenSSL::Crypto)
queen_test(auth_test LABELS unit
  SOURCES $<TARGET_OBJECTS:queen_auth_tests>
  DEPENDS queen_test_tokens queen::auth)

# Ways in which a token could be believed that must not be, and the test that sees each.
function(broken_auth name source from to fails)
  queen_broken_copy(auth_${name} TEST_OBJECTS queen_auth_tests SOURCE auth/${source} FROM "${from}" TO "${to}"
    FAILS ${fails} DEPENDS queen_test_tokens queen::auth)
endfunction()

broken_auth(any_algorithm verifier.cpp "(rules_.algorithm && *rules_.algorithm != *algorithm)" "false"
  Verifier.AUTH3_NoAlgorithmIsTakenThatTheSettingsDoNotNameOrNoKeyIsFor)
broken_auth(without_a_key verifier.cpp "!offered(family_of(*algorithm))" "false"
  Verifier.AUTH3_NoAlgorithmIsTakenThatTheSettingsDoNotNameOrNoKeyIsFor)
broken_auth(unsigned verifier.cpp "auto fits = check_signature(*header, signed_text, *signature); !fits" "auto fits = check_signature(*header, signed_text, *signature); false"
  Verifier.AUTH3_AChangedTokenIsRefusedWhereverItWasChanged)
broken_auth(one_second_longer verifier.cpp "at >= *end + skew" "at > *end + skew"
  Verifier.TimesHoldWithTheSkewAndNotASecondLonger)
broken_auth(reads_at_each_miss published_keys.cpp "last_ + options_.floor" "last_"
  PublishedKeysTest.AUTH4_UnknownKeysAreLookedForAtMostOnceAMinuteHoweverMany)
broken_auth(forgets_its_keys published_keys.cpp "    auto text = fetch_();
    if (!text) {" "    auto text = fetch_();
    if (!text && keys_) {
        keys_ = std::make_shared<const std::vector<NamedKey>>();
    }
    if (!text) {"
  PublishedKeysTest.AUTH4_LaterFailuresKeepTheKeysAndAreTriedAgainInAMinute)

# Servers of its own, and an environment.
queen_test(auth_fetch_test LABELS unit TIMEOUT 60
  SOURCES fetch_test.cpp
  DEPENDS queen_temp_directory queen::auth queen::base Poco::NetSSL Poco::Net OpenSSL::SSL OpenSSL::Crypto)
