// Decides which of a channel's limits applies to a file. It runs in browsers too.

/** The names that browsers, phones and libraries use for the formats that channels know. */
const ALIASES: Readonly<Record<string, RegExp>> = {
  "image/jpeg": /^image\/(x-)?(p?jpe?g|jfif)$/,
  "image/png": /^image\/x-png$/,
  "audio/aac": /^audio\/(x-aac|aacp|x-hx-aac-adts|vnd\.dlna\.adts)$/,
  "audio/amr": /^audio\/(x-amr|amr-nb)$/,
  "audio/mp4": /^audio\/(x-)?(m4a|mp4a?|mp4a-latm)$/,
  "audio/mpeg": /^audio\/(x-)?(mp3|mpg|mpeg(-?3)?)$/,
  "audio/ogg": /^(audio\/(x-)?(opus|ogg|oga|opus\+ogg)|application\/(x-)?ogg)$/,
  "audio/wav": /^audio\/(x-|x-pn-|vnd\.)?wave?$/,
  "video/3gpp": /^video\/(x-)?3gpp?$/,
  "video/mp4": /^(video\/(x-)?(m4v|mp4|mpeg4)|application\/mp4)$/,
  "application/pdf": /^(application\/(x-pdf|acrobat|vnd\.pdf)|text\/(x-)?pdf)$/,
  "application/msword": /^application\/(x-msword|vnd\.ms-word)$/,
  "application/vnd.ms-excel": /^application\/(x-)?(ms-?)?excel$/,
  "application/vnd.ms-powerpoint": /^application\/(x-)?(ms-?)?powerpoint$/,
};

/** Returns the standard name of a media type, such as `audio/mp4` for `audio/x-m4a`. */
export const standardTypeOf = (type: string): string =>
  Object.keys(ALIASES).find((format) => ALIASES[format]?.test(type)) ?? type;

/** Returns the first rule for a media type, or undefined if the channel rejects that type. */
export function fileRuleOf<Rule extends { readonly types: readonly string[] }>(
  rules: readonly Rule[],
  type: string,
): Rule | undefined {
  const patterns = [type, type.replace(/\/.*/, "/*"), "*/*"];
  return rules.find(({ types }) => types.some((each) => patterns.includes(each)));
}
