import java.util.regex.Pattern;

/** Prints java.txt: each pattern, a tab, and a 1 or 0 for each sample in java_test.go. Run: java Patterns.java */
public class Patterns {
    static final String SAMPLES = "azAZfF09_-^$+!&[]\\ \t\n\r\u000b\u001c\u007f\u0085\u00a0\u00e9\u00c9\u00aa\u01c5\u03b1\u0416\u0663\u2003\u2028\u2014\u2167\u4e2d\uff21\ud83d\ude00hRp{";

    public static void main(String[] args) {
        for (String name : ("Alnum Blank Cntrl Digit Graph Print Punct Space XDigit all L1 LD IsAlphabetic IsAlpha IsAlnum IsLetter IsL IsLu "
                + "IsLowercase IsUppercase IsLower IsUpper IsTitlecase IsPunctuation IsPunct IsControl IsCntrl IsWhite_Space IsWhiteSpace IsSpace "
                + "IsBlank IsDigit IsHex_Digit IsXDigit IsIdeographic IsAssigned IsASCII IsLatin IsLATIN IsGreek IsHan IsCyrillic script=Latin sc=Greek "
                + "general_category=Lu gc=Nd javaLowerCase javaUpperCase javaTitleCase javaLetter javaDigit javaLetterOrDigit javaAlphabetic "
                + "javaSpaceChar javaISOControl javaWhitespace InBasicLatin InLatin-1Supplement").split(" ")) {
            for (String form : new String[] {"\\p{%s}", "(?!#)[\\p{%s}-_]", "[^a\\P{%s}]"}) {
                print(form.formatted(name));
            }
        }
        for (String pattern : new String[] {"\\h", "\\H", "\\V", "\\R", "[\\h\\v]", "[^\\H\\t]", "\\P{Alnum}", "[\\p{Alpha}\\p{Digit}]",
                "[\\p{Lower}\\p{Upper}\\p{Blank}]", "[a-z&&[^af]]", "[a-f[0-9]]", "[^a-f[0-9]]", "[\\p{L}&&[^\\p{Lu}]]", "[\\w&&\\P{L}]",
                "[^\\p{Print}&&[^a-z]]", "[a[f]-z]", "[]\\p{Digit}^]", "[\\p{Graph}&&[^\\[\\]]&&[^a-z]]", "\\p{Alnum}++", "(?i)\\p{XDigit}",
                "\\Q[\\E|\\p{Digit}", "[\\Q^]\\E\\p{Digit}]", "\\\\|\\p{Digit}", "[\\p{Digit}\\uD800\\uDC00-\\uDBFF\\uDFFF]", "(?!a)[\\_\\uD83D\\uDE00]"}) {
            print(pattern);
        }
    }

    static void print(String pattern) {
        Pattern compiled = Pattern.compile(pattern);
        StringBuilder line = new StringBuilder(pattern + "\t");
        SAMPLES.codePoints().forEach(c -> line.append(compiled.matcher(Character.toString(c)).matches() ? 1 : 0));
        System.out.println(line);
    }
}
