// Tokens with the subject "ada", signed by Node.js's crypto module, and their public keys.
#pragma once
#include <string_view>

namespace queen::auth::vectors {

struct SignedToken {
    std::string_view algorithm, pem, token;
};

inline constexpr std::string_view kPssPem =
    "-----BEGIN PUBLIC KEY-----\n"
    "MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEA6FJbLSLZhNsG5t2W64Of\n"
    "egbkVe1X2f3RQc3aY4cXOvdmotQo95ykzRrrFZIOKKIObFhbkgYam9pAOwlPiT2q\n"
    "8tjuI2c7IwLhn4p+hpKAtcC07aGUPyaYQlpmBb2d42mHxj9HTTSywveYxefXnUg6\n"
    "Mo8YGgdx6ChEX/87dyNm836ftsNuU6Yps5lQBeJtCInM+vcfFmouApC2w7WiS2FZ\n"
    "R8Iw+IVh8x3COlYPqLnDOB6UCa6zgBGhV+ML2IegLcId/5yuX8/8U6XRfl6EtTa1\n"
    "WGUgF6iVMkElbaJKPJ1RNSHCKUOhKF/i4fjLE9V1CivwBGzO5WLej/LFNc3/XoIw\n"
    "4wIDAQAB\n"
    "-----END PUBLIC KEY-----\n";

inline constexpr SignedToken kEcAndPssTokens[] = {
    {"ES256",
     "-----BEGIN PUBLIC KEY-----\n"
     "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEVrQ4N1HOepDCJus9pnajrH8KKwAp\n"
     "iufW6v/4Oe1w5Fn1ruZd2M2UdZt9NxjDewxN2wTp9Xl53PFO7AXJHMgrSQ==\n"
     "-----END PUBLIC KEY-----\n",
     "eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJhZGEifQ."
     "nFY9uTxKQUGPGNVBmciyxG3OpaAL16AcT8NIszMKUyyZ4SKNXt2wlD5ztUoSPl5_dYt-s3ugVqBnG4db0MrePg"},
    {"ES384",
     "-----BEGIN PUBLIC KEY-----\n"
     "MHYwEAYHKoZIzj0CAQYFK4EEACIDYgAEOEZiumDGixchyXICNA4WVM3QuSQYmpiT\n"
     "tqtj1r9tPg1KAILHwQa0Un8BJM8clXelfz4Yvt4Ol4b6BdNNqCE7CQVUMwO7dTOE\n"
     "C+/tmGXKf8OJZC9xg3Zy7L4YdlTBbKGO\n"
     "-----END PUBLIC KEY-----\n",
     "eyJhbGciOiJFUzM4NCJ9.eyJzdWIiOiJhZGEifQ.GswTR_mnLuHsGOTU3VtNCsnFz1Fw_lK-kgm7sCLPrVrk_sd-"
     "p9DMqP3kp9pXRWh68tghoUtYRKnwr0LFFG697kwIwy3ogeXA8O2nCLiBplFOiw1Eo1VQhF_JRKTafRLZ"},
    {"ES512",
     "-----BEGIN PUBLIC KEY-----\n"
     "MIGbMBAGByqGSM49AgEGBSuBBAAjA4GGAAQB/h/MUPqVHzaPLGGPnPMaOoyfrhc+\n"
     "/Zh1yfvXMnxZAP4gufmPOqSO4POk7ZTMB6LdgaitEPMtbkEH9JmtAVB/baIBVGq3\n"
     "uspF68WmuDeFzinG9Sza84Yrmv50ApUHBaYS1RhoLZx+7Mojwakeh9eyHGhisVos\n"
     "UerJ/sFJ2f592lov3Tc=\n"
     "-----END PUBLIC KEY-----\n",
     "eyJhbGciOiJFUzUxMiJ9.eyJzdWIiOiJhZGEifQ.AZ7KHT_ALCspY20BwZzbr6DVbssgI-"
     "8sqLh1wLGkpAbWJjDhKK41mukajxO5Me4dJKiP8v6sQcspTIgVukFXqKkAAXaV5oB7maXxGNgCZs6igvlXBlsn1OV87gi"
     "GAoFVeyEmv7ZK8A-tEwKxL492-5zFJA6oeqRe4QafNs5ryY8Oz85X"},
    {"PS256", kPssPem,
     "eyJhbGciOiJQUzI1NiJ9.eyJzdWIiOiJhZGEifQ.TTGUO2pFsGp8mJgpEX4vYqQLEARtAQ6TDtTcaoVKtBNdnoC-"
     "DK7Gr1-lc11RnwqOc6kPigQCPmAWnW5_Zv0-5xD-kb4br_7nBC1YtdjlRNkip5hNlr0Y2lz_B22uxfyY6-"
     "iEzHsSynwtzTAENEOQYB8Crm9G-CHzoap2xkVBfAZi5Ec2NerdIb8xFiCjzj-"
     "pqM4L4ExtmRTDlOKgbjf8RJPtdAFu5KSgoLGN99ZvzfPEKJ36L12N2khIm-"
     "beow1Rohfe6vKdFTrs8udX40lOjgmm1qaQvWvSuy9lQXLqF6dXTTacdjjf0ezmeUFCzrKvsnSkIQ7oG2gKEgDI2S_"
     "IPg"},
    {"PS384", kPssPem,
     "eyJhbGciOiJQUzM4NCJ9.eyJzdWIiOiJhZGEifQ."
     "CYU4lXdq7qST1aSzIGbgLHIzy56eytwYeNhdyuNnwcRdDvlY3YfCFtHuFAHfK_RDQZxcc34i35_"
     "TNdCICvQMpn8Il1GOo8f3BkxWPiSl20B_"
     "Ima1yKzDrcY9OD8I7vMsTT5EEz0G8lpkY6d6G3HF5WjeNPmGXW1xtJe4QljIWW_"
     "onRmNndBqT486jhHp1H2liDrIS7MeGvcxOTdIc9KkbXqElQcaXtPZE4oacYOsJoGyISprj1YM6Pqw2GuEkm0_"
     "CVP98E13FTeMi89hnVupbVlzXuiONbTWSOMLfLBZsfxvQDlgIt-tg2hJF1-y4Glps5aWaX5BDus05gSc_sCg8w"},
    {"PS512", kPssPem,
     "eyJhbGciOiJQUzUxMiJ9.eyJzdWIiOiJhZGEifQ.l5Snhx3Rctthw7QTEXR5y6ycE-"
     "30oGI02Ezh7j79iT37Hpj2K6P4DKW1FGerqqP9aqjs6NmCnBcUoVJWcBsLXtKJo3AiOQHVGPUHzuhdRQPb2WAEftBUYEK"
     "2TMpPP3V5gvMzGgIn3hqUVs3X8WusNasHYhBxeA9kvHHmhzEXSBe-CX4padaKafDtIkV4JaV73SOVpEUUg_"
     "pLVq2di13Mxx7PvFN4-8ND2YLXWVfpTyVGSpwzrrA6gilK8CvD7jPSNFbs-Hqv6v0BG5htt-DV_"
     "s70dC1WLM3eVSMwYhhoVFXw_RYGu_efAx7FU-jpchnzlRcRjcCB-SBLvMoFQ9-s5w"},
};

inline constexpr std::string_view kEcAndPssKeySet =
    R"({"keys":[{"kty":"RSA","n":"6FJbLSLZhNsG5t2W64OfegbkVe1X2f3RQc3aY4cXOvdmotQo95ykzRrrFZIOK)"
    R"(KIObFhbkgYam9pAOwlPiT2q8tjuI2c7IwLhn4p-hpKAtcC07aGUPyaYQlpmBb2d42mHxj9HTTSywveYxefXnUg6M)"
    R"(o8YGgdx6ChEX_87dyNm836ftsNuU6Yps5lQBeJtCInM-vcfFmouApC2w7WiS2FZR8Iw-IVh8x3COlYPqLnDOB6UC)"
    R"(a6zgBGhV-ML2IegLcId_5yuX8_8U6XRfl6EtTa1WGUgF6iVMkElbaJKPJ1RNSHCKUOhKF_i4fjLE9V1CivwBGzO5)"
    R"(WLej_LFNc3_XoIw4w","e":"AQAB"},{"kty":"EC","x":"VrQ4N1HOepDCJus9pnajrH8KKwApiufW6v_4Oe1w)"
    R"(5Fk","y":"9a7mXdjNlHWbfTcYw3sMTdsE6fV5edzxTuwFyRzIK0k","crv":"P-256"},{"kty":"EC","x":"O)"
    R"(EZiumDGixchyXICNA4WVM3QuSQYmpiTtqtj1r9tPg1KAILHwQa0Un8BJM8clXel","y":"fz4Yvt4Ol4b6BdNNqC)"
    R"(E7CQVUMwO7dTOEC-_tmGXKf8OJZC9xg3Zy7L4YdlTBbKGO","crv":"P-384"},{"kty":"EC","x":"Af4fzFD6)"
    R"(lR82jyxhj5zzGjqMn64XPv2Ydcn71zJ8WQD-ILn5jzqkjuDzpO2UzAei3YGorRDzLW5BB_SZrQFQf22i","y":"A)"
    R"(VRqt7rKRevFprg3hc4pxvUs2vOGK5r-dAKVBwWmEtUYaC2cfuzKI8GpHofXshxoYrFaLFHqyf7BSdn-fdpaL903")"
    R"(,"crv":"P-521"}]})";

} // namespace queen::auth::vectors
