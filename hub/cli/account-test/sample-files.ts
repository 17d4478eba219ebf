import { gunzipSync } from "node:zlib";

// Channels decode what they are sent, so the test needs real files. These are in formats that all channels accept,
// compressed with gzip and encoded in base64.

const unpacked = (packed: string): Buffer => gunzipSync(Buffer.from(packed, "base64"));

export const SAMPLE_FILES = {
  /** A blue rectangle of 320 by 240 pixels, in 8-bit RGB. */
  image: {
    name: "concord-test.png",
    type: "image/png",
    content: unpacked(`
      H4sIAAAAAAACA+sM8HPn5ZLiYmBg4PX0cAliYGB0ALI/cDAByX/+WjZAirPAI7IYSDOCsb/qkWsMDEz8ni6OIRW33l525GUw4GDYaGht4Swr9PFA
      /5KpBSddw+wfLNNnlJAwMEhIAOEDBxoaDwIxI3MzEDOzsfHwgDBIATZFQAVkKzpwAKsiCQmyFcEdjaoI5h5yFMEcTYYikgKSktDGEUbYFB24xxDj
      yaxqsOntNmAaYfB09XNZ55TQBACs4wlUXQIAAA==
    `),
  },
  /** One page that says "Concord test". */
  document: {
    name: "concord-test.pdf",
    type: "application/pdf",
    content: unpacked(`
      H4sIAAAAAAACA21RQU7DMBC8+xV7qQQHsJPYqJWqHFIaIQGiSnOrOLjJJqQKMbIdVHg9dkgbibIHWzszOx5rZ5v79Ca45SQABmp/IMslzb8+kK6k
      la2q6UbWaCB0bBbHBLvSi8I/4kFEH5vS7CKvfKUr1XcWgmkk+mfEHRqdbHCnz1g2MlHHHXNtxBiEjHmjzjqNAT6IMjSq1wUa55M6yl/BydMDdNvv
      rW88EtBEGhzgB2w/0TaFjMc6BeNTsCfsavsGPHSssRrlO0lycA9AyCGvgDNYMMhLuHKpCqVLsGjsNeQHWOfebxwanY8aK8JAEHYuuBMiElDBhC3g
      l+kmTPALLGDiAgvFfMKslk2L2n9j23wjCJop5TYwLs5Yqe0QKOJzMputX1LyAwnzER38AQAA
    `),
  },
  /** A second of silence, in AAC. */
  audio: {
    name: "concord-test.m4a",
    type: "audio/mp4",
    content: unpacked(`
      H4sIAAAAAAACA6VRvU7DMBA+pylkKFKRikAoQ5DakQUVNlBh6gATggGxpLXThtpNZLuVYMrIS/A2PANvwHOUc+oqLkVICMuX+/8unw8AwkQ/5zfd
      ywjAA6NTlQmUE/Q/RJbNAYCL+ZjC2rkoSiFgbnXIetV3vwe/Hg9vR8t4gvajnpQza5toZnYVI3+f22ZUK9Qh40pXHQbXt73kTdA0RiMS9CfuV8Xd
      e+kcjymXq4zKZlO38hZ92o+nlDNTQ/oinSZoNJVYA23TZTykkiUOhcZM8mhpk4bSA472k9KKOjUPIu/GG7QJNJ2nOmOKGsJQK4qig0kf9X5vr6zc
      ecXPoo6Reiu4/4QttIhnqCtdPpNdjUH07RTP4Ib4J0NnspFdq1uYe7E538YxNsyq+prBPFSjnJoGmXFu55DFokQfjHKoMi76+Yxqw/lUML3ifuQu
      Apcn4zzn7jKCdLntIJGMob4WNNbkINr+r3wBIbHS1UYDAAA=
    `),
  },
  /** A second of blue and silence, in H.264 Baseline and AAC. */
  video: {
    name: "concord-test.mp4",
    type: "video/mp4",
    content: unpacked(`
      H4sIAAAAAAACA91Uv2/TQBR+58RtoEUKUhARyhCkVnRBolUoDFClQUIZYAIqIWBwck5i1Y4t3yUqDJUlGAoS/wAzU5lhYGIAMXRkQGwwsJcRIRTe
      u9jN5UdDWTn53b337vN7d+99NgAUG/Jh4AjfAzCAVpQVq1tf9oLSMoB51/P9LgC4XrfFYWisRUoY0DMYbBg1apdh6kjhOe7J0NpE/b7cVDlT49Eo
      9/Q8k/IymvaVuWBzKXAt2K6QgzfiuOpd9snjjoVK0eOjdy8rufNeGedb3A2Tna7DbR25gbZftdrctQnDtj2n3UAl1/VUUP2YC7y/V+Ch3dCuMd8J
      3WJfZ2tC1lzU3wopuIbZpaYdUgq6+D5UUakmjvkbiC+6Tm1rZbU0qRH5Xg/nC4i6xirv5nrfIN/E9Qtb/8Wy1BM1lX9UXkYMzNbe4z06YTawRBCf
      gCRXk2Fc3kzS+byQqvTJSQ2sMOk5vJHuJymgrz7i0/ceaSfGOPAbZa6fo+4P/OZzgJldVG9OoZYxgVqM/Tulp1ArnVDrw+HUIlwlmkQt4XfaOvIW
      2lyjVhBTKyu8oaBHoVUpptX2CK3a+B+wxq7NqPsHpVq1BVeNS0VRtIh1TON6unxKIU/s4NQz0WPmMhvfYQY1ZgxRI8ZQOTRqECarSqYyG5RrSaOD
      MUIHsjMJ7TRqUICTfbocUALbbj5FSjxDeY32GdEMOL0Y+q6bxFYfQEHUmkToZIfF0Wi92uGSanPRs2VSo7N6w7DJoRUErt60jNNnRaYR2vijYLc9
      bkmWL86i76e988S8cn0JjrOPwC61vsLiq3Pj40Hn83/2RFSAaYLFmV1/cfnYVvrN36B/ABwIM0nVBgAA
    `),
  },
};
